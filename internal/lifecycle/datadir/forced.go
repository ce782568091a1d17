package datadir

import (
	"encoding/binary"
	"errors"
	"io/fs"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// Forced records that a directory was forced into a new cluster, until a server has started that cluster's history.
// The zero value records nothing.
type Forced struct {
	// From is the old cluster. The record is written before the new ID, so after a crash the directory may still be in
	// the old cluster, whose history must go on.
	From uint64
	// HasEveryWrite means that the log provably has all that the old cluster has committed. A record without it also
	// counts in the old cluster: the next force must not assume more.
	HasEveryWrite bool
}

// forcedFile has From u64, and a byte for HasEveryWrite.
var forcedFile = File{Name: forcedName, Noun: "a record of a forced cluster", Magic: "BALSAFC1", BodyBytes: 9}

// Into reports whether the directory was forced, given its current cluster.
func (f Forced) Into(cluster uint64) bool { return f.From != 0 && f.From != cluster }

// MayLackWrites reports whether there is a record, and it is in doubt.
func (f Forced) MayLackWrites() bool { return f.From != 0 && !f.HasEveryWrite }

// Write replaces the record in dir.
func (f Forced) Write(fsys vfs.FS, dir string) error {
	body := append(binary.LittleEndian.AppendUint64(nil, f.From), 0)
	if f.HasEveryWrite {
		body[8] = 1
	}
	return forcedFile.Write(fsys, dir, body)
}

// readForced returns the record in dir, or zero if there is none.
func readForced(fsys vfs.FS, dir string) (Forced, error) {
	body, err := forcedFile.Read(fsys, dir)
	if errors.Is(err, fs.ErrNotExist) {
		return Forced{}, nil
	}
	if err != nil {
		return Forced{}, err
	}
	return Forced{From: binary.LittleEndian.Uint64(body), HasEveryWrite: body[8] == 1}, nil
}

// RemoveForced removes the record. It may return after a crash, and then has no effect on the same cluster.
func RemoveForced(fsys vfs.FS, dir string) error {
	if err := fsys.Remove(fspath.Join(dir, forcedName)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
