package balsatest

import (
	"io"
	"testing"

	"github.com/balsa-raft/balsa"
)

// emptyRestoreAt has a correct Restore, which is not called.
type emptyRestoreAt struct{ *table }

func (emptyRestoreAt) RestoreAt(io.Reader, balsa.Index, balsa.Term) error { return nil }

// bypassedRestore overrides Restore, but not RestoreAt.
type bypassedRestore struct{ emptyRestoreAt }

func (m bypassedRestore) Restore(r io.Reader) error { return m.table.Restore(r) }

// TestRestoreMethod: what a member rejects fails the test, with the same error.
func TestRestoreMethod(t *testing.T) {
	for want, create := range map[string]func() balsa.StateMachine[order, string]{
		"did not read the snapshot": func() balsa.StateMachine[order, string] { return emptyRestoreAt{newTable()} },
		"declare RestoreAt": func() balsa.StateMachine[order, string] {
			return bypassedRestore{emptyRestoreAt{newTable()}}
		},
	} {
		expectFailure(t, "snapshots", want, create, randomOrder, Options[order, string]{})
	}
}
