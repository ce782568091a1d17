package host

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// without3 starts to remove n3. It delivers messages one by one until stop reports true.
func without3(c *cluster, stop func() bool) *MembersChange {
	c.t.Helper()
	ch := c.elect(1).group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2).Members})
	c.member(1).work()
	for range 1000 {
		if stop() || len(c.network) == 0 {
			break
		}
		l := c.network[0]
		c.network = c.network[1:]
		c.deliver(l)
		c.member(l.to).work()
	}
	if !stop() {
		c.t.Fatal("it does not come so far")
	}
	return ch
}

// TestChangeEndsWhenItIsMade: a caller that waits for a change may shut down a server that the change removes. So the
// call does not complete before the other members can do without that server.
func TestChangeEndsWhenItIsMade(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	ch := without3(c, func() bool { return m.group.onShard().committed.Change != 0 })
	expect(t, "started", isClosed(ch.Started()), true)
	expect(t, "at its end while "+m.group.onShard().committed.String(), isClosed(ch.Done()), false)
	c.settle()
	expect(t, "at its end", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
	expect(t, "the members", m.group.onShard().committed.String(), "(1 2)")
}

// TestRestartKnowsTheMembers: a restart takes the configuration from the log after the snapshot.
func TestRestartKnowsTheMembers(t *testing.T) {
	c := newCluster(t, 3).startAll()
	without3(c, func() bool { return c.member(2).group.onShard().committed.String() == "(1 2)" })
	m := c.member(2)
	m.kill()
	m.start()
	if got := m.group.onShard().raft.Configuration().Voters(); !slices.Equal(got, []raft.NodeID{1, 2}) {
		t.Errorf("after a restart the voters are %v, want 1 and 2", got)
	}
}

// TestRestartKnowsTheMembersOfItsSnapshot: if the log no longer has a configuration, a restart takes the snapshot's.
// The member's initial configuration is ignored.
func TestRestartKnowsTheMembersOfItsSnapshot(t *testing.T) {
	c := compacting(t, 3)
	without3(c, func() bool { return c.member(2).group.onShard().committed.String() == "(1 2)" })
	c.settle()
	c.fill(c.member(1), 0, 60)
	m := c.member(2)
	at := m.group.onShard().raft.Configuration().Index
	m.kill()
	m.start()
	if m.first() <= at {
		t.Fatalf("the log still has the configuration at %d: %v", at, m.group.Status())
	}
	if got := m.group.onShard().raft.Configuration().Voters(); !slices.Equal(got, []raft.NodeID{1, 2}) {
		t.Errorf("after a restart the voters are %v, want 1 and 2", got)
	}
}

// TestStaleInDoubt: a leader may have accepted a change, and its response was lost. When a later change is known, the
// first one may have completed before it. So its caller must not be told that it had no effect.
func TestStaleInDoubt(t *testing.T) {
	m := newCluster(t, 3).startAll().member(2)
	stale := &raft.ChangeError{ID: 7, Reason: raft.ChangeStale}
	ask := func(asks int, base uint64) *MembersChange {
		ch := newMembersChange(raft.Change{ID: 7, Base: base})
		ch.requests = asks
		m.group.onShard().waiters = append(m.group.onShard().waiters, ch)
		m.group.onShard().handleChangeResponse(raft.ChangeAnswer{ID: 7, Err: stale})
		return ch
	}
	ch := ask(1, 0)
	expect(t, "asked once, it has completed", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), error(stale))
	ch = ask(2, 0)
	expect(t, "asked twice, it has completed before the log shows the outcome", isClosed(ch.Done()), false)
	later := raft.ConfigurationAt{Index: 9, Configuration: raft.NewConfiguration(1, 2)}
	later.Change = 8
	m.group.onShard().configured(later)
	expect(t, "it has completed when a later one is committed", isClosed(ch.Done()), true)
	expect(t, "its outcome is unknown", errors.Is(ch.Err(), ErrUnknownOutcome) && errors.Is(ch.Err(), stale), true)
	ch = ask(2, 0)
	expect(t, "asked when the log is beyond it, it has completed", isClosed(ch.Done()), true)
	expect(t, "its outcome is unknown", errors.Is(ch.Err(), ErrUnknownOutcome), true)

	// A leader has accepted the change at the first request. The network has duplicated the request, and the duplicate
	// arrives after another change.
	ch = newMembersChange(raft.Change{ID: 7, Base: 8})
	ch.requests = 1
	m.group.onShard().waiters = append(m.group.onShard().waiters, ch)
	m.group.onShard().handleChangeResponse(raft.ChangeAnswer{ID: 7})
	m.group.onShard().handleChangeResponse(raft.ChangeAnswer{ID: 7, Err: stale})
	expect(t, "accepted, it has completed before the log shows the outcome", isClosed(ch.Done()), false)
}

// TestChangesEndOnce: a late response, after the change has started or completed, has no effect. And the caller of a
// superseded change does not wait forever.
func TestChangesEndOnce(t *testing.T) {
	m := newCluster(t, 3).startAll().member(2)
	g := m.group
	ask := func(id uint64) *MembersChange {
		ch := newMembersChange(raft.Change{ID: id})
		ch.requests = 1
		g.onShard().waiters = append(g.onShard().waiters, ch)
		return ch
	}
	committed := func(i raft.Index, id uint64, wanted raft.Suffrage) {
		c := raft.NewConfiguration(1, 2, 3)
		c.Change, c.Members[2].Target = id, wanted
		g.onShard().configured(raft.ConfigurationAt{Index: i, Configuration: c})
	}
	first, second, other := ask(7), ask(8), ask(9)
	committed(5, 7, raft.Learner)
	expect(t, "the first has started", isClosed(first.Started()), true)
	g.onShard().handleChangeResponse(
		raft.ChangeAnswer{ID: 7, Err: &raft.ChangeError{ID: 7, Reason: raft.ChangeUnreachable}})
	expect(t, "a rejection that comes late has completed it", isClosed(first.Done()), false)
	committed(6, 8, raft.Voter)
	expect(t, "the second has completed", isClosed(second.Done()), true)
	expect(t, "its outcome", second.Err(), nil)
	expect(t, "the first has completed, too", isClosed(first.Done()), true)
	expect(t, "replaced by the second", errors.Is(first.Err(), ErrSuperseded), true)
	expect(t, "one without a leader's response has completed", isClosed(other.Done()), false)
	for _, ch := range []*MembersChange{first, second} {
		err := ch.Err()
		g.AbandonChange(ch)
		m.work()
		expect(t, "its outcome when its caller leaves", ch.Err(), err)
	}
}

// TestFirstBase: a change that is based on the initial configuration is not applied to a later one, although the
// initial one has no change ID to identify it.
func TestFirstBase(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	for _, want := range []error{nil, &raft.ChangeError{}} {
		ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members, Base: FirstBase})
		c.settle()
		var stale *raft.ChangeError
		rejected := errors.As(ch.Err(), &stale)
		if !isClosed(ch.Done()) || rejected != (want != nil) || rejected && stale.Reason != raft.ChangeStale {
			t.Errorf("it has completed: %v, with %v", isClosed(ch.Done()), ch.Err())
		}
	}
}

// TestChangeIsAskedForAgain: a leader that is busy, or no longer leads, has not rejected the change. The request is
// retried, and a caller that gives up learns what it was waiting for.
func TestChangeIsAskedForAgain(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.member(2)
	for _, reason := range []raft.ChangeReason{raft.ChangeBusy, raft.ChangeNotLeader} {
		ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members})
		m.work()
		expect(t, "requests", len(take[raft.ForwardChange](c, 1)), 1)
		m.receive(1, raft.ForwardChangeReply{Term: m.term(), ID: ch.change.ID, Reason: reason, Detail: "later"})
		m.work()
		expect(t, "it has completed", isClosed(ch.Done()), false)
		m.tickIsolated(c.raft.HeartbeatTicks - 1)
		m.tick()
		expect(t, "requests", len(take[raft.ForwardChange](c, 1)), 1)
		expect(t, "requests that may have been accepted", ch.requests, 2) // TestStaleInDoubt shows why that counts
		m.group.AbandonChange(ch)
		m.work()
		var why *raft.ChangeError
		if !errors.As(ch.Err(), &why) || why.Reason != reason || !errors.Is(ch.Err(), ErrUnknownOutcome) {
			t.Errorf("it was abandoned with %v", ch.Err())
		}
	}
}

// TestChangeLostWithItsLeader: a leader accepts a change, and dies before it has replicated it. The request is repeated
// to the next leader, or the change would never happen.
func TestChangeLostWithItsLeader(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.member(2)
	ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members})
	m.work()
	c.deliver(take[raft.ForwardChange](c, 1)[0])
	c.member(1).work()
	responses := take[raft.ForwardChangeReply](c, 2)
	c.network = nil
	c.deliver(responses[0])
	m.work()
	expect(t, "taken by the leader", ch.everAccepted, true)
	c.depose(1, 3)
	c.pass(5)
	expect(t, "made", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
}

// TestChangeThatASnapshotPassesOver: the leader has accepted a change, and another one after it, and both arrived in a
// snapshot. So the log never shows the first one, and the request is repeated.
func TestChangeThatASnapshotPassesOver(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.member(2)
	ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members})
	m.work()
	take[raft.ForwardChange](c, 1)
	m.receive(1, raft.ForwardChangeReply{Term: m.term(), ID: ch.change.ID})
	m.work()
	later := raft.ConfigurationAt{Index: 9, Configuration: raft.NewConfiguration(1, 2, 3)}
	later.Change = ch.change.ID + 1
	m.group.onShard().configured(later)
	expect(t, "it has completed before the leader was asked again", isClosed(ch.Done()), false)
	for range c.raft.ElectionTicks {
		m.receive(1, raft.AppendEntries{Term: m.term()})
		m.tick()
	}
	expect(t, "requests", len(take[raft.ForwardChange](c, 1)), 1)
	m.receive(1, raft.ForwardChangeReply{Term: m.term(), ID: ch.change.ID, Reason: raft.ChangeStale})
	m.work()
	expect(t, "it has completed", isClosed(ch.Done()), true)
	expect(t, "its outcome is unknown", errors.Is(ch.Err(), ErrUnknownOutcome), true)
}

// TestAbandonedChangeSaysHowFarItIs: a caller that gives up learns whether the change continues, because it may want to
// revert it.
func TestAbandonedChangeSaysHowFarItIs(t *testing.T) {
	g := newCluster(t, 3).startAll().member(2).group
	for _, test := range []struct {
		change  MembersChange
		want    string
		unknown bool
	}{
		{MembersChange{committed: true, everAccepted: true}, "has started and continues", false},
		{MembersChange{everAccepted: true}, "the leader has accepted", true},
		{MembersChange{}, "was not started", true},
	} {
		ch := &test.change
		ch.future = newFuture()
		ch.abandon(g.onShard())
		err := ch.Err()
		if !strings.Contains(err.Error(), test.want) || errors.Is(err, ErrUnknownOutcome) != test.unknown {
			t.Errorf("%v, want %q, an unknown outcome: %v", err, test.want, test.unknown)
		}
	}
}

// TestFollowChange: a call that only tracks a change completes with that change, or when its configuration is gone.
func TestFollowChange(t *testing.T) {
	c := newCluster(t, 3).startAll()
	g := c.member(1).group
	without3(c, func() bool { return g.onShard().raft.Configuration().Change != 0 })
	id := g.onShard().raft.Configuration().Change
	follower, truncated := g.ChangeMembers(raft.Change{ID: id, Base: id}), g.ChangeMembers(raft.Change{ID: 9, Base: 9})
	c.member(1).work()
	g.onShard().tickWaiters()
	expect(t, "started before its commit", isClosed(follower.Started()), false)
	expect(t, "a change that is not in force is stale", errors.As(truncated.Err(), new(*raft.ChangeError)), true)
	c.settle()
	expect(t, "at its end", isClosed(follower.Done()), true)
	expect(t, "its outcome", follower.Err(), nil)
	expect(t, "the last change", g.onShard().committed.Change, id)
}
