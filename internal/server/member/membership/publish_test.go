package membership

import (
	"context"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/teststore"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/server/storemachine"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestPublishedAnew: a member whose client URLs have changed publishes the new ones.
func TestPublishedAnew(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	s := l.member()
	l.Now = nodetest.Cluster{Members: []node.Member{{ID: 1, Address: "one:1"}},
		Published: []kv.MemberAttributes{{ID: 1, Name: "one", ClientURLs: []string{"http://before:2379"}}}}
	l.Before = l.Now
	if !s.publish(t.Context()) || len(l.Proposed) != 1 || l.Proposed[0].Publish == nil {
		t.Errorf("proposed: %+v; want the new URLs", l.Proposed)
	}
}

// flakyNode rejects the first proposals.
type flakyNode struct {
	part.Node
	rejectsLeft atomic.Int32
	calls       atomic.Int32
}

func (n *flakyNode) Propose(ctx context.Context, c kv.Command) (node.Result[kv.Response], error) {
	n.calls.Add(1)
	if n.rejectsLeft.Add(-1) >= 0 {
		return node.Result[kv.Response]{}, balsa.ErrUnknownOutcome
	}
	return n.Node.Propose(ctx, c)
}

// staleStore shows old members until the node has caught up.
type staleStore struct {
	part.Store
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
	part.Node
	store *staleStore
}

func (n *catchUpNode) Read(ctx context.Context, level balsa.ReadConsistency) (balsa.Index, error) {
	n.store.caughtUp = true
	return n.Node.Read(ctx, level)
}

// TestPublishRetries: a member publishes until it succeeds. A member that has already published does not do it
// again.
func TestPublishRetries(t *testing.T) {
	t.Parallel()
	config := nodetest.Given{
		Settings: &settings.Settings{Name: "default"}, ClientURLs: []string{"http://localhost:2379"},
		ID: 1,
	}
	durable := teststore.New(t)
	st := durable
	inner, err := node.Open(t.Context(), node.Config{
		Dir: t.TempDir(), ID: 1, Members: []node.Member{{ID: 1, Address: "localhost:2380"}}, Listen: "127.0.0.1:0",
		HeartbeatInterval: 10 * time.Millisecond, ElectionTimeout: 50 * time.Millisecond, Logger: config.Logger,
	}, storemachine.New(durable))
	if err != nil {
		t.Fatal(err)
	}
	defer inner.Close()
	n := &flakyNode{Node: inner}
	n.rejectsLeft.Store(2)
	m := newManager(config, n, st)
	if !m.publish(context.Background()) {
		t.Fatal("not published")
	}
	if got := n.calls.Load(); got != 3 {
		t.Errorf("%d proposals, want 3", got)
	}
	got := st.Members()
	if len(got) != 1 || got[0].Name != "default" || got[0].ID != config.ID || len(got[0].ClientURLs) != 1 {
		t.Errorf("members: %v", got)
	}
	if !m.publish(context.Background()) || n.calls.Load() != 3 {
		t.Errorf("published again: %d proposals", n.calls.Load())
	}
	// A store that has not caught up shows an old name. The linearizable read before the check makes it catch up.
	stale := &staleStore{Store: st, members: st.Members()}
	other := kv.MemberAttributes{ID: config.ID, Name: "other", ClientURLs: config.Settings.AdvertiseClientURLs}
	if _, err := inner.Propose(context.Background(), kv.Command{Publish: &other}); err != nil {
		t.Fatal(err)
	}
	m.Store, m.Node = stale, &catchUpNode{n, stale}
	if !m.publish(context.Background()) || st.Members()[0].Name != "default" {
		t.Errorf("members: %v", st.Members())
	}
	m.Store, m.Node = st, n
	m.Name = "other"
	n.rejectsLeft.Store(1 << 30)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if m.publish(ctx) {
		t.Error("published although it was stopped")
	}
}

// silentPeer is a node with an empty store, whose other members do not respond.
type silentPeer struct{ nodetest.Lagging }

func (*silentPeer) Level() int { return 1 }

func (*silentPeer) RTT(balsa.NodeID) rtt.Estimate { return 0 }

func (*silentPeer) Dial(context.Context, balsa.NodeID) (net.Conn, error) {
	return nil, syscall.ECONNREFUSED
}

// TestNewClusterPublishesNothingWithoutItsLevel: an initial member that cannot confirm the level tries again. If it
// published itself, the cluster would no longer be new, and would wait for all members.
func TestNewClusterPublishesNothingWithoutItsLevel(t *testing.T) {
	n := &silentPeer{}
	n.Now.Members = []node.Member{{ID: 1, Incarnation: 1}, {ID: 2, Incarnation: 1}}
	m := newManager(nodetest.Given{}, n, n)
	if err := m.PublishOnce(t.Context(), new(m.Self())); status.Code(err) != codes.Unavailable {
		t.Errorf("publish: %v", err)
	}
}
