package reads

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/newhistory"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// forcedNode has caught up with its old log, and starts the new history with its fifth entry.
type forcedNode struct {
	part.Node
	store   *kv.Store
	applied balsa.Index
}

func (*forcedNode) CheckCaughtUp() error { return nil }

func (*forcedNode) Status() node.Status { return node.Status{Cluster: 8} }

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
			n := &forcedNode{store: memdisk.NewStore(), applied: 2}
			found := newhistory.Directory{Forced: datadir.Forced{From: 7}}
			history := newhistory.New(nodetest.Given{Store: n.store, Node: n}.Base(), found, nil)
			b := New(nodetest.Given{
				Settings: &settings.Settings{Timeout: time.Minute}, Node: n, Store: n.store,
			}.Base(), history, nil, hasServedState)
			err := b.AwaitReadable(t.Context(), serializable)
			if revision, _ := n.store.Revision(); err != nil || revision != 1000 {
				t.Errorf("serializable: %v: a read at revision %d, %v", serializable, revision, err)
			}
		}
	}
}
