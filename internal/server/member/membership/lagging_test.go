package membership

import (
	"errors"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/levels"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

type lagging struct{ nodetest.Lagging }

// member returns a member that runs on l.
func (l *lagging) member() *Manager {
	return newManager(nodetest.Given{
		Settings: &settings.Settings{Name: "one", MaxLearners: 1}, ID: 1,
	}, l, l)
}

func newManager(c nodetest.Given, n part.Node, st part.Store) *Manager {
	c.Node, c.Store = n, st
	b := c.Base()
	b.Timeout = testTimeout
	return New(b, levels.New(b), nil)
}

// TestChangeAtAServerThatLags: an operator has added a member elsewhere, and now removes or promotes it at a server
// that has not applied the addition yet.
func TestChangeAtAServerThatLags(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.Before, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1"})
	if err := l.member().Remove(t.Context(), 3); err != nil || len(l.Now.Members) != 2 {
		t.Errorf("removed: %v, members %v", err, l.Now.Members)
	}
	l = &lagging{}
	l.Before, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1", Learner: true})
	if err := l.member().Promote(t.Context(), 3); err != nil || l.Now.Members[2].Learner {
		t.Errorf("promoted: %v, members %v", err, l.Now.Members)
	}
}

// TestPublishedByAServerThatLags: a member returns to an earlier name. Its stale local state still has that name, but
// the cluster has a later one.
func TestPublishedByAServerThatLags(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	s := l.member()
	self := kv.MemberAttributes{ID: 1, Name: "one", ClientURLs: s.AdvertiseClientURLs}
	members := []node.Member{{ID: 1, Address: "one:1"}}
	l.Before = nodetest.Cluster{Members: members, Published: []kv.MemberAttributes{self}}
	l.Now = nodetest.Cluster{Members: members,
		Published: []kv.MemberAttributes{{ID: 1, Name: "another", ClientURLs: self.ClientURLs}}}
	if !s.publish(t.Context()) {
		t.Fatal("not published")
	}
	if !slices.ContainsFunc(l.Proposed,
		func(c kv.Command) bool { return c.Publish != nil && c.Publish.Name == "one" }) {
		t.Errorf("the member stays listed as %q; proposed: %+v", "another", l.Proposed)
	}
}

// TestRemovedWhileOthersRemoveIt: another client's removal of the same member is in flight. It seems to make this one
// redundant, but a third change may still abort it. So the call returns only when the member is really removed.
func TestRemovedWhileOthersRemoveIt(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.Before, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1"})
	l.Reject = func() error {
		l.Now.Members = slices.Clone(l.Now.Members)
		l.Now.Members[2].Leaving = true
		return balsa.ErrSuperseded
	}
	s := l.member()
	if err := s.Remove(t.Context(), 3); err != nil {
		t.Error(err)
	}
	if len(l.Changes) != 2 || len(l.Changes[1].Members) != 2 {
		t.Errorf("requested changes: %+v; want two without member 3", l.Changes)
	}
}

// TestChangeDuringARemoval: a change of something else does not bring back a member that is being removed.
func TestChangeDuringARemoval(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	_, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1", Leaving: true})
	l.Before = l.Now
	if err := l.member().Update(t.Context(),
		&pb.MemberUpdateRequest{ID: 2, PeerURLs: []string{"http://two:2"}}); err != nil {
		t.Fatal(err)
	}
	if len(l.Changes) != 1 || slices.ContainsFunc(l.Changes[0].Members,
		func(m node.Member) bool { return m.ID == 3 }) {
		t.Errorf("requested changes: %+v; want one without member 3", l.Changes)
	}
}

// TestPromotedOnlyWhenReady: a learner that has not caught up would be a voter without a log, and the cluster
// might wait for it. Its promotion is rejected, and does not happen later.
func TestPromotedOnlyWhenReady(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	_, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1", Learner: true})
	l.Before = l.Now
	l.Reject = func() error { return &balsa.ChangeError{Reason: balsa.ChangeNotReady} }
	if err := l.member().Promote(t.Context(), 3); !errors.Is(err, rpctypes.ErrGRPCLearnerNotReady) {
		t.Errorf("a learner that lags: %v", err)
	}
	if len(l.Changes) != 1 || !l.Changes[0].Ready {
		t.Errorf("requested changes: %+v; want one that is made only if the learner is ready", l.Changes)
	}
}

// afterFirstRead calls then after the first read of the members or their attributes.
type afterFirstRead struct {
	*lagging
	then func()
}

func (o *afterFirstRead) fire() {
	if then := o.then; then != nil {
		o.then = nil
		then()
	}
}

func (o *afterFirstRead) Status() node.Status {
	defer o.fire()
	return o.lagging.Status()
}

func (o *afterFirstRead) Members() []kv.MemberAttributes {
	defer o.fire()
	return o.lagging.Members()
}

// TestForgetWhileAMemberComes: a member is added and publishes itself while another member checks for records of
// removed members.
func TestForgetWhileAMemberComes(t *testing.T) {
	t.Parallel()
	l := &lagging{}
	l.Before, l.Now = nodetest.Three(node.Member{ID: 3, Address: "three:1"})
	l.Before.Published = append(slices.Clone(l.Before.Published), kv.MemberAttributes{ID: 4, Name: "gone"})
	s := l.member()
	look := &afterFirstRead{lagging: l, then: func() { l.CaughtUp = true }}
	s.Node, s.Store = look, look
	if err := s.deleteRemoved(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(l.Proposed) != 1 || l.Proposed[0].Forget == nil || l.Proposed[0].Forget.ID != 4 {
		t.Errorf("proposed: %+v; want only the deletion of member 4's record", l.Proposed)
	}
}

// testTimeout is how long a test waits for something that takes milliseconds on an idle host.
const testTimeout = 30 * time.Second
