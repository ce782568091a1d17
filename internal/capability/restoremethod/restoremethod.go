// Package restoremethod calls a state machine's Restore or RestoreAt, for a member and for the test helpers that
// imitate one. balsa.RestorerAt documents the rule.
package restoremethod

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/raft"
)

// Machine is a state machine.
type Machine interface{ Restore(io.Reader) error }

// restorerAt is balsa.RestorerAt.
type restorerAt interface {
	RestoreAt(r io.Reader, i raft.Index, t raft.Term) error
}

// onDisk is balsa.OnDiskStateMachine.
type onDisk interface {
	Applied() (raft.Index, raft.Term, error)
	Sync() error
}

// Check rejects an in-memory state machine that has Restore and RestoreAt from unrelated types. Neither method is safe
// to call: Restore may be empty, or RestoreAt may bypass a Restore that restores more.
func Check(m Machine) error {
	_, hasRestoreAt := m.(restorerAt)
	_, isOnDisk := m.(onDisk)
	if !hasRestoreAt || isOnDisk || !shapeOf(m).isAmbiguous {
		return nil
	}
	return fmt.Errorf("balsa: %T has RestoreAt from an embedded type, which may bypass its Restore: declare "+
		"RestoreAt(io.Reader, balsa.Index, balsa.Term) error on %[1]T itself, and call the intended method there", m)
}

// Restore restores m from a snapshot whose last entry has the index i and the term t. It calls exactly one method.
func Restore(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	if err := Check(m); err != nil {
		return err
	}
	at, hasRestoreAt := m.(restorerAt)
	_, isOnDisk := m.(onDisk)
	switch {
	case hasRestoreAt && isOnDisk: // r may be a checkpoint, which the state machine recognizes by its type
		return at.RestoreAt(r, i, t)
	case hasRestoreAt:
		restoreAt := func(r io.Reader) error { return at.RestoreAt(r, i, t) }
		return requireRead(r, restoreAt, fmt.Errorf("balsa: RestoreAt of %T did not read the snapshot: restore the "+
			"state there, or copy the snapshot to io.Discard if the state machine already has it", m))
	case shapeOf(m).mentionsRestoreAt:
		return requireRead(r, m.Restore, fmt.Errorf("balsa: Restore of %T did not read the snapshot: restore the "+
			"state there, or make that type implement balsa.RestorerAt", m))
	}
	return m.Restore(r)
}

// requireRead calls restore, and returns errUnread if that ignores a snapshot that is not empty. The author of a type
// with two restore methods may have left the wrong one empty, and the member would then serve without its state.
func requireRead(r io.Reader, restore func(io.Reader) error, errUnread error) error {
	watched := &watchedReader{from: r}
	if err := restore(watched); err != nil || watched.wasRead {
		return err
	}
	switch _, err := io.ReadFull(r, make([]byte, 1)); {
	case err == nil:
		return errUnread
	case errors.Is(err, io.EOF): // a state machine without state has nothing to read
		return nil
	default:
		return err
	}
}

// watchedReader records whether it was read.
type watchedReader struct {
	from    io.Reader
	wasRead bool
}

func (r *watchedReader) Read(b []byte) (int, error) {
	r.wasRead = true
	return r.from.Read(b)
}
