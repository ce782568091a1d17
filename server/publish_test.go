package server

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/long"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// flakyNode refuses the first proposals.
type flakyNode struct {
	raftnode.Node
	refuse atomic.Int32
	calls  atomic.Int32
}

func (n *flakyNode) Propose(ctx context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
	n.calls.Add(1)
	if n.refuse.Add(-1) >= 0 {
		return balsa.Result[kv.Response]{}, balsa.ErrUnknownOutcome
	}
	return n.Node.Propose(ctx, c)
}

// staleStore shows old members until the node has caught up.
type staleStore struct {
	raftnode.Store
	members  []kv.MemberAttributes
	caughtUp bool
}

func (s *staleStore) Members() []kv.MemberAttributes {
	if s.caughtUp {
		return s.Store.Members()
	}
	return s.members
}

type catchUpNode struct {
	raftnode.Node
	store *staleStore
}

func (n *catchUpNode) Read(ctx context.Context, level balsa.Level) (balsa.Index, error) {
	n.store.caughtUp = true
	return n.Node.Read(ctx, level)
}

// TestPublishRetries: a member publishes until it succeeds. A member that has already published does not do it
// again.
func TestPublishRetries(t *testing.T) {
	t.Parallel()
	config, err := testConfig(t).withDefaults()
	if err != nil {
		t.Fatal(err)
	}
	inner, st, err := openNode(context.Background(), config)
	if err != nil {
		t.Fatal(err)
	}
	defer inner.Close()
	n := &flakyNode{Node: inner}
	n.refuse.Store(2)
	m := &member.Member{Config: config.memberConfig(), Node: n, Store: st, Metrics: &metrics.Metrics{},
		Levels: member.NewLevels(), Timeout: 5e9}
	if !m.Publish(context.Background()) {
		t.Fatal("not published")
	}
	if got := n.calls.Load(); got != 3 {
		t.Errorf("%d proposals, want 3", got)
	}
	got := st.Members()
	if len(got) != 1 || got[0].Name != "default" || got[0].ID != config.ID || len(got[0].ClientURLs) != 1 {
		t.Errorf("members: %v", got)
	}
	if !m.Publish(context.Background()) || n.calls.Load() != 3 {
		t.Errorf("published again: %d proposals", n.calls.Load())
	}
	// A store that has not caught up shows an old name. The read before the look makes it catch up.
	stale := &staleStore{Store: st, members: st.Members()}
	other := kv.MemberAttributes{ID: config.ID, Name: "other", ClientURLs: config.AdvertiseClientURLs}
	if _, err := inner.Propose(context.Background(), kv.Command{Publish: &other}); err != nil {
		t.Fatal(err)
	}
	m.Store, m.Node = stale, &catchUpNode{n, stale}
	if !m.Publish(context.Background()) || st.Members()[0].Name != "default" {
		t.Errorf("members: %v", st.Members())
	}
	m.Store, m.Node = st, n
	m.Config.Name = "other"
	n.refuse.Store(1 << 30)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if m.Publish(ctx) {
		t.Error("published although it was stopped")
	}
}

// TestFollowerRemovesItself: a follower that removes itself answers as soon as it is removed. It does not wait for
// what it can no longer do. The leader deletes what it has published.
func TestFollowerRemovesItself(t *testing.T) {
	long.Test(t)
	t.Parallel()
	one := startFounder(t, nil)
	two := one.join(t, false)
	three := two.join(t, false)
	eventually(t, "three voters", func() bool { return one.voters() == 3 })
	servers := []*testServer{one, two, three}
	var follower, leader *testServer
	eventually(t, "a leader", func() bool {
		for _, s := range servers {
			if s.leads() {
				leader = s
			} else {
				follower = s
			}
		}
		return leader != nil
	})
	// A member that proposes after its removal waits until the leader refuses that, or for longer.
	proposed := make(chan kv.Command, 10)
	f := func(ctx context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
		proposed <- c
		return follower.node.Node.Propose(ctx, c)
	}
	follower.node.propose.Store(&f)
	got := (caller{t, follower.conn}).call("MemberRemove", fmt.Sprintf("ID: %d", follower.config.ID))
	if !strings.HasPrefix(got, "header") || strings.Count(got, "members:") != 2 {
		t.Errorf("a follower removes itself: %s", got)
	}
	if len(proposed) > 0 {
		t.Errorf("the removed member proposes %+v", <-proposed)
	}
	eventually(t, "the leader to forget what it has published", func() bool { return len(leader.Store.Members()) == 2 })
}
