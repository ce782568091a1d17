package kv

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/store/auth"
)

// A small command can change more data than fits into memory: a delete of millions of keys, the revocation of their
// lease, or puts with IgnoreValue of large values. Such a command is written to the disk in parts, and is still atomic:
//
//   - A part has versions of the next revision, but the DiskState from before the command. No reader sees that revision
//     until the last batch is committed and visible.
//   - After a crash the disk may have some of the parts. Readers still ignore them, and the first change removes them.
//     So the state does not depend on whether the log still has the command, and opening writes nothing.
//   - Meanwhile the disk has the note noteUnfinished. Balsa 0.2.0 rejects a store with a note that it does not know.

const (
	// noteUnfinished says that the disk may have versions of the revision after its current one.
	noteUnfinished = "unfinished"
	// partBytesMax is how many bytes one command may change before they are committed as a part.
	partBytesMax = 4 << 20
)

// commandStart saves the fields that a partly committed command may have changed, as they were before the command.
type commandStart struct {
	keys    int
	bytes   int64
	auth    *auth.State
	pending int // pending.bytes
}

// commitPart commits the pending changes in the middle of a command. The caller holds the lock.
func (s *Store) commitPart() error {
	d := s.backend
	if err := d.failed(); err != nil {
		return err
	}
	before := s.state
	before.auth = d.start.auth
	next := &d.state // its Index is still that of the previous entry
	next.Current, next.Compacted, next.Keys, next.Bytes = s.current, s.compacted, int64(d.start.keys), d.start.bytes
	d.notes.auth = s.visibleAuth.Load()
	if err := s.commitPending(append(before.encodeNotes(d.notes),
		DiskNote{noteUnfinished, []byte{1}}), true); err != nil {
		return err
	}
	d.any, d.inParts, d.start.pending = true, true, 0
	return nil
}

// undoUnfinished removes the parts that a crash has left. The caller holds the lock, or is the store's only user.
func (d *backend) undoUnfinished() error {
	err := errors.Join(d.reader.close(), d.disk.Undo())
	if err == nil {
		err = d.disk.Commit(&DiskBatch{Notes: []DiskNote{{Name: noteUnfinished}}, State: d.disk.State()})
	}
	if err != nil {
		return d.fail(fmt.Errorf("kv: roll back the incomplete revision: %w", err))
	}
	d.unfinished = false
	return nil
}
