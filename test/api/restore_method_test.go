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

// TestEmptySnapshotNeedsNoRead: a state machine without state has nothing to read.
func TestEmptySnapshotNeedsNoRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := balsa.Config{Dir: "data", ID: 1, Members: []balsa.Member{{ID: 1, Address: "n1:1"}},
			FS: memfs.New(), Network: memnet.New().Host("n1"), Logger: slog.New(slog.DiscardHandler)}
		machine := &twoRestores{}
		for range 2 {
			n, err := balsa.Open(t.Context(), config, machine)
			if err != nil {
				t.Fatal(err)
			}
			_, errPropose := n.Propose(t.Context(), 1)
			_, errCompact := n.Compact(t.Context())
			if err := errors.Join(errPropose, errCompact, n.Close()); err != nil {
				t.Fatal(err)
			}
		}
		if machine.called != "RestoreAt" {
			t.Errorf("%q was called, want RestoreAt", machine.called)
		}
	})
}
