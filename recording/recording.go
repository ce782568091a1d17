// Package recording configures recordings of a running member's Raft core, and writes them to files. Use it with
// balsa.Node.Record, to investigate an election or a stall. This package is stable.
//
// "balsa replay" replays a recording deterministically: see docs/internals/recording.md. Only the core is recorded: not
// the state machine, the disk, or the other members.
package recording

import (
	"io"

	"github.com/balsa-raft/balsa/internal/recording"
)

// Options configure what a recording holds. A recording is a sequence of parts, each of which starts with the core's
// whole state, so that old parts can be dropped.
//
// Definition:
//
//	type Options struct {
//		NoValues  bool         // keep only the sizes of commands, and not the first KiB of each
//		Secrets   SecretFinder // unless nil, selects the commands of which only the size is kept
//		PartBytes int          // the bytes of steps after which a new part starts; zero means 8 MiB
//	}
type Options = recording.Options

// SecretFinder recognizes the commands that must not be recorded. HasSecret gets the data of an entry, with Balsa's
// header. It runs on the core's goroutine, and must not keep or modify data.
//
// Definition:
//
//	type SecretFinder interface {
//		HasSecret(data []byte) bool
//	}
type SecretFinder = recording.SecretFinder

// ErrBusy is returned by Node.Record if the member already has the maximum number of recordings. Retry when another
// one has ended.
var ErrBusy = recording.ErrBusy

// PartsInFile is the recommended number of parts per file. Divide the file's size by it to get Options.PartBytes.
const PartsInFile = recording.PartsInFile

// Keep writes the recording from r to a new file that only its owner can read. When the file would exceed bytesMax, its
// older half is dropped, in whole parts. started is called once the file has the core's first state.
//
// If r fails before that, no file is left. If r fails later, as when the member crashes, the recording ends there
// without an error.
func Keep(path string, bytesMax int64, r io.Reader, started func()) (Kept, error) {
	return recording.Keep(path, bytesMax, r, started)
}

// Kept describes the file that Keep wrote.
//
// Definition:
//
//	type Kept struct {
//		Bytes   int64
//		Dropped bool   // older parts were dropped
//		Ended   string // why the recording has ended
//	}
type Kept = recording.Kept
