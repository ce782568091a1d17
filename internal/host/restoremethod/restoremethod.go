// Package restoremethod calls a state machine's Restore or RestoreAt, and verifies that it reads its snapshot. It
// serves members, and the test helpers that imitate one. balsa.StateMachine and balsa.RestorerAt document the rules.
package restoremethod

import (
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
	if !hasRestoreAt || isOnDisk || !isAmbiguous(m) {
		return nil
	}
	return fmt.Errorf("balsa: %T has RestoreAt from an embedded type, which may bypass its Restore: declare "+
		"RestoreAt(io.Reader, balsa.Index, balsa.Term) error on %[1]T itself, and call the intended method there", m)
}

// Restore restores m from a snapshot whose last entry has the index i and the term t. It calls exactly one method.
// m must have passed Check.
func Restore(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	if at, ok := m.(restorerAt); ok {
		return at.RestoreAt(r, i, t)
	}
	return m.Restore(r)
}
