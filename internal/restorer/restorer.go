// Package restorer chooses between a state machine's Restore and RestoreAt, for a member and for the test helpers that
// imitate one. balsa.RestorerAt documents the rule.
package restorer

import (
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

// Restore restores m from a snapshot whose last entry has the index i and the term t.
func Restore(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	at, ok := m.(restorerAt)
	_, mustRecordIndex := m.(onDisk)
	if ok && (mustRecordIndex || !hidesRestoreAt(m)) {
		return at.RestoreAt(r, i, t)
	}
	return m.Restore(r)
}
