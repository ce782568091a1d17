package reads

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// forcedNode has caught up with its old log, and starts the new history with its fifth entry.
type forcedNode struct {
	store   *kv.Store
	applied balsa.Index
}

func (*forcedNode) CheckCaughtUp() error { return nil }

func (n *forcedNode) Read(_ context.Context, level balsa.ReadConsistency) (balsa.Index, error) {
	if level != balsa.MinIndex(n.applied+1) {
		return n.applied, nil
	}
	if n.applied++; n.applied != 5 {
		return n.applied, nil
	}
	start := kv.Command{NewHistory: &kv.NewHistoryRequest{Cluster: 8, Revision: 1000}}
	entry := balsa.NewEntry[kv.Command, kv.Response](n.applied, 1, start, nil)
	return n.applied, n.store.Apply(slices.Values([]balsa.Entry[kv.Command, kv.Response]{entry}))
}

func TestReadsWaitForTheNewHistory(t *testing.T) {
	for _, hasServedState := range []bool{false, true} {
		for _, serializable := range []bool{false, true} {
			n := &forcedNode{store: kv.New(), applied: 2}
			history := newhistory.New(newhistory.Config{
				Logger: slog.New(slog.DiscardHandler), Cluster: 8, Store: n.store,
				Found: newhistory.Directory{Forced: datadir.Forced{From: 7}},
			})
			b := New(Config{
				Settings: &settings.Settings{Timeout: time.Minute}, HasServedState: hasServedState,
				Node: n, Store: n.store, History: history,
			})
			err := b.AwaitReadable(t.Context(), serializable)
			if revision, _ := n.store.Revision(); err != nil || revision != 1000 {
				t.Errorf("serializable: %v: a read at revision %d, %v", serializable, revision, err)
			}
		}
	}
}
