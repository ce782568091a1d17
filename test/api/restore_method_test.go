package api_test

import (
	"errors"
	"io"
	"iter"
	"log/slog"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/transport/memnet"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// twoRestores is in memory, and records which of its methods has restored it.
type twoRestores struct{ called string }

func (*twoRestores) Apply(batch iter.Seq[balsa.Entry[int, int]]) error {
	for range batch {
	}
	return nil
}

func (*twoRestores) Snapshot() (func(io.Writer) error, error) {
	return func(io.Writer) error { return nil }, nil
}

func (m *twoRestores) Restore(io.Reader) error { m.called = "Restore"; return nil }

func (m *twoRestores) RestoreAt(io.Reader, balsa.Index, balsa.Term) error {
	m.called = "RestoreAt"
	return nil
}

type overridesNothing struct{ *twoRestores }

type overridesRestore struct{ *twoRestores }

func (m overridesRestore) Restore(io.Reader) error { m.called = "overriding Restore"; return nil }

func TestWhichRestoreIsCalled(t *testing.T) {
	inner := &twoRestores{}
	for _, test := range []struct {
		machine balsa.StateMachine[int, int]
		want    string
	}{
		{inner, "RestoreAt"}, {overridesNothing{inner}, "RestoreAt"}, {overridesRestore{inner}, "overriding Restore"},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := balsa.Config{Dir: "data", ID: 1, Members: []balsa.Member{{ID: 1, Address: "n1:1"}},
				FS: memfs.New(), Network: memnet.New().Host("n1"), Logger: slog.New(slog.DiscardHandler)}
			for range 2 {
				inner.called = ""
				n, err := balsa.Open(t.Context(), config, test.machine)
				if err != nil {
					t.Fatal(err)
				}
				_, errPropose := n.Propose(t.Context(), 1)
				_, errCompact := n.Compact(t.Context())
				if err := errors.Join(errPropose, errCompact, n.Close()); err != nil {
					t.Fatal(err)
				}
			}
			if inner.called != test.want {
				t.Errorf("%T: %q was called, want %q", test.machine, inner.called, test.want)
			}
		})
	}
}
