// Package checkpoint transfers the files of a state machine as they are, in place of a snapshot that it would have to
// encode (ADR 22). It has the interfaces between the host and such a state machine, the stream format, and the files
// that a receiver keeps until the state machine has them durably. It starts no goroutine and has no clock.
//
// A stream is a header, and then the content of each file that the header lists:
//
//	header | file 0 | file 1 | ...
//
// The header's hash is the checkpoint's ID, which precedes each chunk. So a corrupt header is rejected, and chunks of
// two checkpoints cannot mix. The files have checksums of their own, which only the state machine can verify.
package checkpoint

import (
	"io"
	"math"

	"github.com/balsa-raft/balsa/raft"
)

// Checkpoints are sent in raft.InstallSnapshot, with sizes that no snapshot has.
const (
	// ProbeIndex marks a message of size zero that asks for the receiver's CheckpointFormat. The response has the
	// format as its offset: zero if there is none.
	ProbeIndex raft.Index = math.MaxUint64
	// SizeFlag is set in the size of a checkpoint's chunks.
	SizeFlag uint64 = 1 << 62
)

// Store is a durable state machine's storage, if it consists of immutable files with checksums.
//
// The state machine must restore a checkpoint if its RestoreAt is given a *Received.
type Store interface {
	// CheckpointFormat returns a non-zero format ID. Two stores with the same format can use each other's files.
	CheckpointFormat() uint64
	// Checkpoint pins files that hold all that was applied. It is called between two batches.
	Checkpoint() (Checkpoint, error)
	// VerifyFile checks the name and all checksums of a file from a peer. It runs concurrently with Apply.
	VerifyFile(f File, content io.ReaderAt) error
	// CheckSpace returns an error if the disk has too little free space for files of that total size.
	CheckSpace(bytes int64) error
	// Compressor returns nil if chunks are always sent as they are.
	Compressor() Compressor
}

// Checkpoint is a set of pinned files. One goroutine at a time uses it, concurrently with Apply.
type Checkpoint interface {
	// Files returns the files, sorted by name.
	Files() []File
	// Open opens a file for reading.
	Open(f File) (Content, error)
	// Verify checks the checksums of a file. The store treats a mismatch as it does when it reads the file itself.
	Verify(f File) error
	// Err returns an error if the checkpoint must be closed now.
	Err() error
	// Close unpins the files.
	Close()
}

// File is a file of a checkpoint.
type File struct {
	Name string
	Size int64
}

// Content is an open file.
type Content interface {
	io.ReaderAt
	io.Closer
}
