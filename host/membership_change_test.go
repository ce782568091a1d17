package host

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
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
	expect(t, "started", isClosed(ch.Begun()), true)
	expect(t, "at its end while "+m.group.onShard().committed.String(), isClosed(ch.Done()), false)
	c.settle()
	expect(t, "at its end", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
	expect(t, "the members", m.group.onShard().committed.String(), "(1 2)")
}

// TestRemovalThatMayBeUndone: a member does not stop before its removal is committed. Until then it may be needed
// to undo the removal (figure 4.6).
func TestRemovalThatMayBeUndone(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	without3(c, func() bool {
		_, in := m.group.onShard().raft.Configuration().Member(3)
		return !in
	})
	if m.group.onShard().committed.Index == m.group.onShard().raft.Configuration().Index {
		t.Fatal("its removal is committed already")
	}
	for range 4 * m.group.onShard().raft.ElectionTicks() {
		c.network = nil
		m.tick()
	}
	if err := m.group.Err(); err != nil {
		t.Errorf("n3 stops: %v", err)
	}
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

// TestAdmit: a member that has lost its data directory is rejected by members that know the old directory.
func TestAdmit(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	known := c.member(2).host.Identity().Incarnation
	for _, test := range []struct {
		name        string
		peer        raft.NodeID
		incarnation uint64
		want        bool
	}{
		{"the known incarnation", 2, known, true},
		{"another incarnation", 2, known + 1, false},
		{"no member", 9, 1, true},
	} {
		if err := m.host.Admit(test.peer, test.incarnation); (err == nil) != test.want {
			t.Errorf("%s: %v", test.name, err)
		}
	}
	// Now the configuration has this member without an incarnation. If it is an initial member, it takes part, and
	// rejects another incarnation. If not, it was removed and added again. Then it is catching up, and the
	// configuration may be an old one, with a previous incarnation of the leader.
	g := m.group
	g.takesPart.Store(false)
	old := *g.configuration.Load()
	old.Members = slices.Clone(old.Members)
	old.Members[0].Incarnation = 0
	g.configuration.Store(&old)
	for _, initial := range []bool{true, false} {
		g.initialMember = initial
		if err := m.host.Admit(2, known+1); (err == nil) == initial {
			t.Errorf("its incarnation is not recorded; initial member: %v; another incarnation: %v",
				initial, err)
		}
	}
}

// TestAdmitByOneThatIsNoMember: a server that is catching up may know only old incarnations of the other members. Until
// it reaches a configuration with its own current incarnation, it admits every peer. Otherwise it could reject the
// leader, the only source of newer configurations.
func TestAdmitByOneThatIsNoMember(t *testing.T) {
	m := newCluster(t, 3).startAll().member(3)
	g := m.group
	known := g.Configuration().Members[1].Incarnation
	g.initialMember = true // the same holds for an initial member that has lost its disk
	g.takesPart.Store(false)
	for name, change := range map[string]func([]raft.Member) []raft.Member{
		"it is not there":              func(ms []raft.Member) []raft.Member { return ms[:2] },
		"it is there with a lost disk": func(ms []raft.Member) []raft.Member { ms[2].Incarnation++; return ms },
	} {
		c := *g.configuration.Load()
		c.Members = change(slices.Clone(c.Members))
		was := g.configuration.Swap(&c)
		if err := m.host.Admit(2, known+1); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		g.configuration.Store(was)
	}
}

// TestIncarnationsAreRecorded: a cluster bootstraps without knowing its members' incarnations. Each member is admitted
// with the first one that it presents, and the leader records that. From then on the member is rejected with any other.
func TestIncarnationsAreRecorded(t *testing.T) {
	c := newCluster(t, 3)
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0
	}
	m := c.startAll().elect(1)
	incarnation := c.member(2).host.Identity().Incarnation
	if err := m.host.Admit(2, incarnation); err != nil {
		t.Fatalf("before any is known: %v", err)
	}
	c.settle()
	expect(t, "the recorded incarnation", m.group.Configuration().Members[1].Incarnation, incarnation)
	if m.host.Admit(2, incarnation) != nil || c.member(3).host.Admit(2, incarnation+1) == nil {
		t.Error("it does not count")
	}
}

// TestAdmitByOneThatLeaves: a member that is being removed campaigns, and counts votes, until it knows that its removal
// is committed. So it must reject a peer with an unknown incarnation, which would vote for it.
func TestAdmitByOneThatLeaves(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m, known := c.member(3), c.member(2).host.Identity().Incarnation
	without3(c, func() bool {
		_, in := m.group.onShard().raft.Configuration().Member(3)
		return !in
	})
	if err := m.host.Admit(2, known); err != nil {
		t.Errorf("the known incarnation: %v", err)
	}
	if m.host.Admit(2, known+1) == nil {
		t.Error("another incarnation is admitted")
	}
}

// TestLateRemovalReportToNewMember: a new server gets a late report that it is not a member. It stops, unless a leader
// has contacted it, because a leader is more up to date. That holds even if the connection to that leader has broken
// since.
func TestLateRemovalReportToNewMember(t *testing.T) {
	for _, test := range []struct{ led, broken bool }{{false, false}, {true, false}, {true, true}} {
		led := test.led
		c := newCluster(t, 3)
		m := c.member(3)
		m.start()
		if led {
			m.receive(1, raft.AppendEntries{Term: 1, LeaderID: 1, PrevLogIndex: 7, PrevLogTerm: 1})
			m.work()
		}
		if test.broken {
			m.host.Unreachable(1)
			m.work()
		}
		m.receive(2, raft.RequestVoteReply{Term: 1, PreVote: true, Stranger: 1})
		m.work()
		if err := m.group.Err(); (err == nil) != led || !led && !errors.Is(err, ErrRemoved) {
			t.Errorf("contacted by a leader: %v, connection broken: %v; error: %v", led, test.broken, err)
		}
	}
}

// TestRemovalReportIsRechecked: a member that reports that a server is not a member may be out of date. So the server
// asks again before it stops, however long it has had no leader.
func TestRemovalReportIsRechecked(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	c.settle()
	m := c.member(3)
	m.tickIsolated(4 * m.group.onShard().raft.ElectionTicks())
	s := m.group.onShard().raft.Status()
	m.receive(2, raft.RequestVoteReply{Term: s.Term, PreVote: true, Stranger: s.LastIndex + 1})
	m.work()
	if asked := m.tickIsolated(2 * m.group.onShard().raft.ElectionTicks()); asked == 0 || m.group.Err() != nil {
		t.Errorf("it asks %d more times, and its error is %v", asked, m.group.Err())
	}
	if m.tickIsolated(1); !errors.Is(m.group.Err(), ErrRemoved) {
		t.Errorf("without a newer report, its error is %v", m.group.Err())
	}
}

// TestRemovedMemberAddedAgain: a member learns that it was removed. Then a leader sends it its removal, and the change
// that added it again. If the member has no leader at the next tick, it does not stop, whichever of the two are
// committed and applied by then.
func TestRemovedMemberAddedAgain(t *testing.T) {
	for _, test := range []struct {
		name      string
		committed raft.Index
		applied   bool
	}{{"applied", 2, true}, {"committed", 2, false}, {"in the log", 0, false}} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3).startAll()
			c.elect(1)
			c.settle()
			m := c.member(3)
			g := m.group
			m.tickIsolated(4 * g.onShard().raft.ElectionTicks())
			s, is := g.onShard().raft.Status(), g.Configuration().Configuration
			without := is
			without.Members = is.Members[:2]
			m.receive(2, raft.RequestVoteReply{Term: s.Term, PreVote: true, Stranger: s.LastIndex + 1})
			m.work()
			// It will stop at the next tick, unless a leader contacts it first.
			m.tickIsolated(2 * g.onShard().raft.ElectionTicks())
			m.stalled[PartApplier] = !test.applied
			change := func(i raft.Index, c raft.Configuration) raft.Entry {
				return raft.Entry{
					Term: s.Term, Index: i, Type: raft.EntryConfiguration, Data: raft.AppendConfiguration(nil, c),
				}
			}
			m.receive(1, raft.AppendEntries{
				Term: s.Term, LeaderID: 1, PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm,
				LeaderCommit: s.LastIndex + test.committed,
				Entries:      []raft.Entry{change(s.LastIndex+1, without), change(s.LastIndex+2, is)},
			})
			m.work()
			m.host.Unreachable(1)
			m.work()
			if got := g.onShard().raft.Status().CommitIndex; got != s.LastIndex+test.committed {
				t.Fatalf("it is told that %d entries are committed, and knows of %d", s.LastIndex+test.committed, got)
			}
			m.tick()
			if err := g.Err(); err != nil {
				t.Errorf("it stops: %v", err)
			}
		})
	}
}

// TestRemovalBeforeAnotherChange: the leader's last message to a removed member commits the removal, and has the next
// change, which the member never sees committed. It stops without asking other members.
func TestRemovalBeforeAnotherChange(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	c.settle()
	m := c.member(3)
	s, without := m.group.onShard().raft.Status(), m.group.Configuration().Configuration
	without.Members = without.Members[:2]
	removal := raft.Entry{Term: s.Term, Index: s.LastIndex + 1, Type: raft.EntryConfiguration}
	removal.Data = raft.AppendConfiguration(nil, without)
	next := removal
	next.Index++
	m.receive(1, raft.AppendEntries{
		Term: s.Term, LeaderID: 1, PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm, LeaderCommit: removal.Index,
		Entries: []raft.Entry{removal, next},
	})
	m.work()
	if m.tickIsolated(4 * m.group.onShard().raft.ElectionTicks()); !errors.Is(m.group.Err(), ErrRemoved) {
		t.Errorf("the error is %v", m.group.Err())
	}
}

// TestRemovalReportWithLiveLeader: a member that is in contact with its leader gets a late report that it was removed.
// If it is partitioned after that, it does not stop.
func TestRemovalReportWithLiveLeader(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	c.settle()
	m := c.member(3)
	g := m.group
	m.tickIsolated(4 * g.onShard().raft.ElectionTicks())
	s := g.onShard().raft.Status()
	m.receive(1, raft.AppendEntries{Term: s.Term, LeaderID: 1, PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm})
	m.work()
	m.receive(2, raft.RequestVoteReply{Term: s.Term, PreVote: true, Stranger: s.LastIndex + 1})
	m.work()
	reporter := g.onShard().removalReporter
	m.tickIsolated(4 * g.onShard().raft.ElectionTicks())
	expect(t, "the member that reported the removal", reporter, 2)
	if err := g.Err(); err != nil {
		t.Errorf("it stops: %v", err)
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

// TestRejectedWithALog: a member that is rejected because of its incarnation stops if its directory is empty. If it has
// a log, it keeps running: an operator must decide which directory is the right one.
func TestRejectedWithALog(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	m.host.Refused(2, wire.WrongMember, "another member") // transient, when two members have swapped addresses
	m.work()
	if err := m.group.Err(); err != nil {
		t.Errorf("rejected for another reason than its incarnation: %v", err)
	}
	m.host.Refused(2, wire.WrongIncarnation, "another incarnation")
	m.work()
	if err := m.group.Err(); !errors.Is(err, ErrReplaced) {
		t.Errorf("with an empty directory: %v", err)
	}
	c.elect(1)
	c.settle()
	m = c.member(2)
	m.host.Refused(3, wire.WrongIncarnation, "another incarnation")
	m.work()
	if err := m.group.Err(); err != nil {
		t.Errorf("with a log: %v", err)
	}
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
	expect(t, "the first has started", isClosed(first.Begun()), true)
	g.onShard().handleChangeResponse(raft.ChangeAnswer{ID: 7, Err: &raft.ChangeError{ID: 7, Reason: raft.ChangeUnreachable}})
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

// TestRemovedStops: a member that has applied its own removal stops when no leader contacts it any more. A new server,
// which is in no configuration yet, waits indefinitely.
func TestRemovedStops(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	without3(c, func() bool { return m.group.onShard().committed.String() == "(1 2)" })
	m.tickIsolated(2 * m.group.onShard().raft.ElectionTicks())
	expect(t, "why it has stopped within two election timeouts", m.group.Err(), nil)
	m.tickIsolated(2 * m.group.onShard().raft.ElectionTicks())
	expect(t, "stopped because it was removed", errors.Is(m.group.Err(), ErrRemoved), true)

	c = newCluster(t, 3)
	c.raft.Configuration.Members = c.raft.Configuration.Members[:2]
	m = c.member(3)
	m.start()
	m.tickIsolated(10 * m.group.onShard().raft.ElectionTicks())
	expect(t, "why a new one has stopped", m.group.Err(), nil)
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
	expect(t, "started before its commit", isClosed(follower.Begun()), false)
	expect(t, "a change that is not in force is stale", errors.As(truncated.Err(), new(*raft.ChangeError)), true)
	c.settle()
	expect(t, "at its end", isClosed(follower.Done()), true)
	expect(t, "its outcome", follower.Err(), nil)
	expect(t, "the last change", g.onShard().committed.Change, id)
}
