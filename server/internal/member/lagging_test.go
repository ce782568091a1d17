package member

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// lagging is a node, and its store, that has not applied the newest commands. It catches up when it gets a
// linearizable read, and by nothing else.
type lagging struct {
	raftnode.Node
	raftnode.Store
	before, now world
	changes     []balsa.Change // that were asked for
	refuse      func() error   // the first change
	proposed    []kv.Command
	caughtUp    bool
}

// world is the members, and what they have published.
type world struct {
	members   []balsa.Member
	published []kv.MemberAttributes
}

func (l *lagging) world() *world {
	if l.caughtUp {
		return &l.now
	}
	return &l.before
}

func (l *lagging) Read(_ context.Context, level balsa.Level) (balsa.Index, error) {
	l.caughtUp = l.caughtUp || level == balsa.Linearizable
	return 1, nil
}

func (l *lagging) Status() balsa.Status {
	return balsa.Status{ID: 1, Leader: 2, Members: l.world().members}
}
func (l *lagging) Members() []kv.MemberAttributes { return l.world().published }
func (l *lagging) Level() int                     { return kv.LevelMax }
func (l *lagging) Done() <-chan struct{}          { return nil }

func (l *lagging) Propose(_ context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
	l.proposed = append(l.proposed, c)
	return balsa.Result[kv.Response]{}, nil
}

// ChangeMembers makes the change at once, unless it is to be refused.
func (l *lagging) ChangeMembers(_ context.Context, c balsa.Change) error {
	l.changes = append(l.changes, c)
	if refuse := l.refuse; refuse != nil {
		l.refuse = nil
		return refuse()
	}
	l.now.members = c.Members
	return nil
}

// member returns a member that runs on l.
func (l *lagging) member() *Member {
	config := Config{ID: 1, Name: "one", MaxLearners: 1, MaxTxnOps: 128, Logger: slog.New(slog.DiscardHandler)}
	return &Member{
		Config: config, Node: l, Store: l, View: NewView(l), Metrics: &metrics.Metrics{},
		Budget:  &membudget.Budget{},
		Timeout: patience,
	}
}

// three returns members 1 to 3. A member that lags does not know the third one yet.
func three(third balsa.Member) (before, now world) {
	now.members = []balsa.Member{{ID: 1, Address: "one:1"}, {ID: 2, Address: "two:1"}, third}
	now.published = []kv.MemberAttributes{{ID: 1, Name: "one"}, {ID: 2, Name: "two"}, {ID: 3, Name: "three"}}
	return world{now.members[:2], now.published[:2]}, now
}

// TestChangeAtAServerThatLags: an operator has added a member elsewhere, and now removes or promotes it at a
// server that has not heard of it yet.
func TestChangeAtAServerThatLags(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.before, l.now = three(balsa.Member{ID: 3, Address: "three:1"})
	if err := l.member().RemoveMember(t.Context(), 3); err != nil || len(l.now.members) != 2 {
		t.Errorf("removed: %v, members %v", err, l.now.members)
	}
	l = &lagging{}
	l.before, l.now = three(balsa.Member{ID: 3, Address: "three:1", Learner: true})
	if err := l.member().PromoteMember(t.Context(), 3); err != nil || l.now.members[2].Learner {
		t.Errorf("promoted: %v, members %v", err, l.now.members)
	}
}

// TestPublishedByAServerThatLags: a member had this name before, and another name since. What it has applied says
// that the cluster knows it by the first name.
func TestPublishedByAServerThatLags(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	s := l.member()
	self := kv.MemberAttributes{ID: 1, Name: "one", ClientURLs: s.Config.AdvertiseClientURLs}
	members := []balsa.Member{{ID: 1, Address: "one:1"}}
	l.before = world{members, []kv.MemberAttributes{self}}
	l.now = world{members, []kv.MemberAttributes{{ID: 1, Name: "another", ClientURLs: self.ClientURLs}}}
	if !s.publish(t.Context()) {
		t.Fatal("not published")
	}
	if !slices.ContainsFunc(l.proposed,
		func(c kv.Command) bool { return c.Publish != nil && c.Publish.Name == "one" }) {
		t.Errorf("it is listed as %q for good; proposed: %+v", "another", l.proposed)
	}
}

// TestRemovedWhileOthersRemoveIt: another client's removal of the same member is under way. It seems to make this
// one superfluous, but it may still be given up for a third change. So the call answers only when the member is
// really removed.
func TestRemovedWhileOthersRemoveIt(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.before, l.now = three(balsa.Member{ID: 3, Address: "three:1"})
	l.refuse = func() error {
		l.now.members = slices.Clone(l.now.members)
		l.now.members[2].Leaving = true
		return balsa.ErrSuperseded
	}
	s := l.member()
	s.Timeout = 5 * time.Second
	if err := s.RemoveMember(t.Context(), 3); err != nil {
		t.Error(err)
	}
	if len(l.changes) != 2 || len(l.changes[1].Members) != 2 {
		t.Errorf("changes that were asked for: %+v; want two without member 3", l.changes)
	}
}

// TestChangeDuringARemoval: a change of something else does not bring back a member that is being removed.
func TestChangeDuringARemoval(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	_, l.now = three(balsa.Member{ID: 3, Address: "three:1", Leaving: true})
	l.before = l.now
	if err := l.member().UpdateMember(t.Context(),
		&pb.MemberUpdateRequest{ID: 2, PeerURLs: []string{"http://two:2"}}); err != nil {
		t.Fatal(err)
	}
	if len(l.changes) != 1 || slices.ContainsFunc(l.changes[0].Members,
		func(m balsa.Member) bool { return m.ID == 3 }) {
		t.Errorf("changes that were asked for: %+v; want one without member 3", l.changes)
	}
}

// TestPromotedOnlyWhenReady: a learner that has not caught up would be a voter without a log, and the cluster
// might wait for it. Its promotion is refused, and does not happen later.
func TestPromotedOnlyWhenReady(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	_, l.now = three(balsa.Member{ID: 3, Address: "three:1", Learner: true})
	l.before = l.now
	l.refuse = func() error { return &balsa.ChangeError{Reason: balsa.ChangeNotReady} }
	if err := l.member().PromoteMember(t.Context(), 3); !errors.Is(err, rpctypes.ErrGRPCLearnerNotReady) {
		t.Errorf("a learner that lags: %v", err)
	}
	if len(l.changes) != 1 || !l.changes[0].Ready {
		t.Errorf("changes that were asked for: %+v; want one that is made only if the learner is ready", l.changes)
	}
}

// RangeContext and ReadTxnContext count the members.
func (l *lagging) RangeContext(context.Context, kv.RangeRequest) (kv.RangeResponse, error) {
	return kv.RangeResponse{Count: int64(len(l.world().members))}, nil
}

func (l *lagging) ReadTxnContext(ctx context.Context, _ kv.TxnRequest) (kv.TxnResponse, error) {
	r, err := l.RangeContext(ctx, kv.RangeRequest{})
	return kv.TxnResponse{Responses: []kv.OpResponse{{Range: &r}}}, err
}

func (*lagging) Measure(context.Context, kv.Op, int64) (built, encoded int64) { return 0, 0 }

// onLook calls then after the first look at the members, or at what they have published.
type onLook struct {
	*lagging
	then func()
}

func (o *onLook) looked() {
	if then := o.then; then != nil {
		o.then = nil
		then()
	}
}

func (o *onLook) Status() balsa.Status {
	defer o.looked()
	return o.lagging.Status()
}

func (o *onLook) Members() []kv.MemberAttributes {
	defer o.looked()
	return o.lagging.Members()
}

// TestForgetWhileAMemberComes: a member is added and publishes itself while another member looks for records of
// removed members.
func TestForgetWhileAMemberComes(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.before, l.now = three(balsa.Member{ID: 3, Address: "three:1"})
	l.before.published = append(slices.Clone(l.before.published), kv.MemberAttributes{ID: 4, Name: "gone"})
	s := l.member()
	look := &onLook{lagging: l, then: func() { l.caughtUp = true }}
	s.Node, s.Store = look, look
	if err := s.deleteRemoved(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(l.proposed) != 1 || l.proposed[0].Forget == nil || l.proposed[0].Forget.ID != 4 {
		t.Errorf("what is to be forgotten: %+v; want that of 4 alone", l.proposed)
	}
}
