package host

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// without3 begins to make n1 and n2 the only members. It delivers messages one by one until stop reports true.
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

// TestChangeEndsWhenItIsMade: a caller that waits for a change may switch off a server that the change removes. So
// the wait does not end before the other members can do without that server.
func TestChangeEndsWhenItIsMade(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	ch := without3(c, func() bool { return m.group.onShard.committed.Change != 0 })
	expect(t, "begun", isClosed(ch.Begun()), true)
	expect(t, "at its end while "+m.group.onShard.committed.String(), isClosed(ch.Done()), false)
	c.settle()
	expect(t, "at its end", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
	expect(t, "the members", m.group.onShard.committed.String(), "(1 2)")
}

// TestRemovalThatMayBeUndone: a member does not stop before its removal is committed. Until then it may be needed
// to undo the removal (figure 4.6).
func TestRemovalThatMayBeUndone(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	without3(c, func() bool {
		_, in := m.group.onShard.raft.Configuration().Member(3)
		return !in
	})
	if m.group.onShard.committed.Index == m.group.onShard.raft.Configuration().Index {
		t.Fatal("its removal is committed already")
	}
	for range 4 * m.group.onShard.raft.ElectionTicks() {
		c.network = nil
		m.tick()
	}
	if err := m.group.Err(); err != nil {
		t.Errorf("n3 stops: %v", err)
	}
}

// TestRestartKnowsTheMembers: the log after the snapshot says who the members are.
func TestRestartKnowsTheMembers(t *testing.T) {
	c := newCluster(t, 3).startAll()
	without3(c, func() bool { return c.member(2).group.onShard.committed.String() == "(1 2)" })
	m := c.member(2)
	m.kill()
	m.start()
	if got := m.group.onShard.raft.Configuration().Voters(); !slices.Equal(got, []raft.NodeID{1, 2}) {
		t.Errorf("after a restart the voters are %v, want 1 and 2", got)
	}
}

// TestRestartKnowsTheMembersOfItsSnapshot: when the log does not say any more who the members are, the snapshot
// does. The configuration that the member was first started with does not count.
func TestRestartKnowsTheMembersOfItsSnapshot(t *testing.T) {
	c := compacting(t, 3)
	without3(c, func() bool { return c.member(2).group.onShard.committed.String() == "(1 2)" })
	c.settle()
	c.fill(c.member(1), 0, 60)
	m := c.member(2)
	at := m.group.onShard.raft.Configuration().Index
	m.kill()
	m.start()
	if m.first() <= at {
		t.Fatalf("the log still has the configuration at %d: %v", at, m.group.Status())
	}
	if got := m.group.onShard.raft.Configuration().Voters(); !slices.Equal(got, []raft.NodeID{1, 2}) {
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
		{"the folder that is known", 2, known, true},
		{"another folder", 2, known + 1, false},
		{"no member", 9, 1, true},
	} {
		if err := m.host.Admit(test.peer, test.incarnation); (err == nil) != test.want {
			t.Errorf("%s: %v", test.name, err)
		}
	}
	// Now the configuration has this member without a directory. If the cluster began with this member, it takes
	// part, and rejects another directory. If not, it was removed and has come back. Then it is catching up, and the
	// configuration may be an old one, in which the leader has a former directory.
	g := m.host.shard.groups[0]
	g.takesPart.Store(false)
	old := *g.configuration.Load()
	old.Members = slices.Clone(old.Members)
	old.Members[0].Incarnation = 0
	g.configuration.Store(&old)
	for _, began := range []bool{true, false} {
		g.began = began
		if err := m.host.Admit(2, known+1); (err == nil) == began {
			t.Errorf("its folder is not written down, and it began with the cluster: %v; another folder: %v",
				began, err)
		}
	}
}

// TestAdmitByOneThatIsNoMember: a server that is catching up may know only old directories of the other members. Until
// it comes to a configuration that has it with its present directory, it admits every peer. Otherwise it could reject
// the leader, which alone can send it newer configurations.
func TestAdmitByOneThatIsNoMember(t *testing.T) {
	m := newCluster(t, 3).startAll().member(3)
	g := m.group
	known := g.Configuration().Members[1].Incarnation
	g.began = true // the same holds for a member that the cluster began with, and that has lost its disk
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

// TestFoldersAreWrittenDown: a cluster begins without knowing its members' directories. Each member is let in with the
// first directory that it shows, and the leader writes that directory down. From then on the member is rejected with
// another directory.
func TestFoldersAreWrittenDown(t *testing.T) {
	c := newCluster(t, 3)
	for i := range c.raft.Configuration.Members {
		c.raft.Configuration.Members[i].Incarnation = 0
	}
	m := c.startAll().elect(1)
	folder := c.member(2).host.Identity().Incarnation
	if err := m.host.Admit(2, folder); err != nil {
		t.Fatalf("before any is known: %v", err)
	}
	c.settle()
	expect(t, "the folder that is written down", m.group.Configuration().Members[1].Incarnation, folder)
	if m.host.Admit(2, folder) != nil || c.member(3).host.Admit(2, folder+1) == nil {
		t.Error("it does not count")
	}
}

// TestAdmitByOneThatLeaves: a member that is being removed stands for election, and counts votes, until it knows
// that its removal is committed. So it must reject a peer that has another directory than the known one, and would
// vote for it.
func TestAdmitByOneThatLeaves(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m, known := c.member(3), c.member(2).host.Identity().Incarnation
	without3(c, func() bool {
		_, in := m.group.onShard.raft.Configuration().Member(3)
		return !in
	})
	if err := m.host.Admit(2, known); err != nil {
		t.Errorf("the folder that is known: %v", err)
	}
	if m.host.Admit(2, known+1) == nil {
		t.Error("another folder is let in")
	}
}

// TestStrangerThatIsAMember: a new server is told late that it is no member. It stops, unless a leader has spoken
// to it, because a leader knows better. That holds even if the connection to that leader has broken since.
func TestStrangerThatIsAMember(t *testing.T) {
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
			t.Errorf("a leader has spoken to it: %v, its connection has broken: %v; it says %v", led, test.broken, err)
		}
	}
}

// TestStrangerAsksOnceMore: a member that says that a server is no member may have heard less than other members.
// So the server asks again before it stops, however long it has heard no leader.
func TestStrangerAsksOnceMore(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	c.settle()
	m := c.member(3)
	m.alone(4 * m.group.onShard.raft.ElectionTicks())
	s := m.group.onShard.raft.Status()
	m.receive(2, raft.RequestVoteReply{Term: s.Term, PreVote: true, Stranger: s.LastIndex + 1})
	m.work()
	if asked := m.alone(2 * m.group.onShard.raft.ElectionTicks()); asked == 0 || m.group.Err() != nil {
		t.Errorf("it asks %d more times, and says %v", asked, m.group.Err())
	}
	if m.alone(1); !errors.Is(m.group.Err(), ErrRemoved) {
		t.Errorf("nobody has said anything else, and it says %v", m.group.Err())
	}
}

// TestStrangerAddedAgain: a member is told that it was removed. Then a leader sends it its removal, and the change
// that added it again. If the member hears no leader at the next tick, it does not stop, whatever of the two is
// committed and applied by then.
func TestStrangerAddedAgain(t *testing.T) {
	for _, test := range []struct {
		name      string
		committed raft.Index
		executed  bool
	}{{"executed", 2, true}, {"committed", 2, false}, {"in the log", 0, false}} {
		t.Run(test.name, func(t *testing.T) {
			c := newCluster(t, 3).startAll()
			c.elect(1)
			c.settle()
			m := c.member(3)
			g := m.group
			m.alone(4 * g.onShard.raft.ElectionTicks())
			s, is := g.onShard.raft.Status(), g.Configuration().Configuration
			without := is
			without.Members = is.Members[:2]
			m.receive(2, raft.RequestVoteReply{Term: s.Term, PreVote: true, Stranger: s.LastIndex + 1})
			m.work()
			// At the next tick it will stop, unless a leader speaks to it before.
			m.alone(2 * g.onShard.raft.ElectionTicks())
			m.stalled[PartApplier] = !test.executed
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
			if got := g.onShard.raft.Status().CommitIndex; got != s.LastIndex+test.committed {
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
// change, which the member never sees committed. It stops without asking anybody.
func TestRemovalBeforeAnotherChange(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	c.settle()
	m := c.member(3)
	s, without := m.group.onShard.raft.Status(), m.group.Configuration().Configuration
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
	if m.alone(4 * m.group.onShard.raft.ElectionTicks()); !errors.Is(m.group.Err(), ErrRemoved) {
		t.Errorf("it says %v", m.group.Err())
	}
}

// TestStrangerWhileLed: a member that hears its leader is told late that it was removed. If it is cut off after
// that, it does not stop.
func TestStrangerWhileLed(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	c.settle()
	m := c.member(3)
	g := m.group
	m.alone(4 * g.onShard.raft.ElectionTicks())
	s := g.onShard.raft.Status()
	m.receive(1, raft.AppendEntries{Term: s.Term, LeaderID: 1, PrevLogIndex: s.LastIndex, PrevLogTerm: s.LastTerm})
	m.work()
	m.receive(2, raft.RequestVoteReply{Term: s.Term, PreVote: true, Stranger: s.LastIndex + 1})
	m.work()
	told := g.onShard.stranger
	m.alone(4 * g.onShard.raft.ElectionTicks())
	expect(t, "who has told it", told, 2)
	if err := g.Err(); err != nil {
		t.Errorf("it stops: %v", err)
	}
}

// TestStaleInDoubt: a leader may have taken a change on, and its answer was lost. When a later change is known,
// the first one may have been made before that. So its caller must not be told that it has changed nothing.
func TestStaleInDoubt(t *testing.T) {
	m := newCluster(t, 3).startAll().member(2)
	stale := &raft.ChangeError{ID: 7, Reason: raft.ChangeStale}
	ask := func(asks int, base uint64) *MembersChange {
		ch := newMembersChange(raft.Change{ID: 7, Base: base})
		ch.asks = asks
		m.group.onShard.waiters = append(m.group.onShard.waiters, ch)
		m.group.changeAnswered(raft.ChangeAnswer{ID: 7, Err: stale})
		return ch
	}
	ch := ask(1, 0)
	expect(t, "asked once, it has ended", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), error(stale))
	ch = ask(2, 0)
	expect(t, "asked twice, it has ended before the log tells", isClosed(ch.Done()), false)
	later := raft.ConfigurationAt{Index: 9, Configuration: raft.NewConfiguration(1, 2)}
	later.Change = 8
	m.group.onShard.configured(later)
	expect(t, "it has ended when a later one is committed", isClosed(ch.Done()), true)
	expect(t, "its outcome is unknown", errors.Is(ch.Err(), ErrUnknownOutcome) && errors.Is(ch.Err(), stale), true)
	ch = ask(2, 0)
	expect(t, "asked when the log is beyond it, it has ended", isClosed(ch.Done()), true)
	expect(t, "its outcome is unknown", errors.Is(ch.Err(), ErrUnknownOutcome), true)

	// A leader was asked once, and has taken the change on. The network has copied the question, and the copy
	// arrives when another change has been made.
	ch = newMembersChange(raft.Change{ID: 7, Base: 8})
	ch.asks = 1
	m.group.onShard.waiters = append(m.group.onShard.waiters, ch)
	m.group.changeAnswered(raft.ChangeAnswer{ID: 7})
	m.group.changeAnswered(raft.ChangeAnswer{ID: 7, Err: stale})
	expect(t, "taken, it has ended before the log tells", isClosed(ch.Done()), false)
}

// TestRefusedWithALog: a member that is rejected because of its directory stops if the directory is empty. If it has a
// log, the member goes on: people have to say which directory is the right one.
func TestRefusedWithALog(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	m.host.Refused(2, wire.WrongMember, "another member") // passes, when two members have changed their addresses
	m.work()
	if err := m.group.Err(); err != nil {
		t.Errorf("refused for another reason than its folder: %v", err)
	}
	m.host.Refused(2, wire.WrongIncarnation, "another folder")
	m.work()
	if err := m.group.Err(); !errors.Is(err, ErrReplaced) {
		t.Errorf("with an empty folder: %v", err)
	}
	c.elect(1)
	c.settle()
	m = c.member(2)
	m.host.Refused(3, wire.WrongIncarnation, "another folder")
	m.work()
	if err := m.group.Err(); err != nil {
		t.Errorf("with a log: %v", err)
	}
}

// TestChangesEndOnce: an answer that comes late, when the change is known to have begun or has ended, changes
// nothing. And the caller of a change that another one has replaced does not wait for ever.
func TestChangesEndOnce(t *testing.T) {
	m := newCluster(t, 3).startAll().member(2)
	g := m.group
	ask := func(id uint64) *MembersChange {
		ch := newMembersChange(raft.Change{ID: id})
		ch.asks = 1
		g.onShard.waiters = append(g.onShard.waiters, ch)
		return ch
	}
	committed := func(i raft.Index, id uint64, wanted raft.Suffrage) {
		c := raft.NewConfiguration(1, 2, 3)
		c.Change, c.Members[2].Target = id, wanted
		g.onShard.configured(raft.ConfigurationAt{Index: i, Configuration: c})
	}
	first, second, other := ask(7), ask(8), ask(9)
	committed(5, 7, raft.Learner)
	expect(t, "the first has begun", isClosed(first.Begun()), true)
	g.changeAnswered(raft.ChangeAnswer{ID: 7, Err: &raft.ChangeError{ID: 7, Reason: raft.ChangeUnreachable}})
	expect(t, "a refusal that comes late has ended it", isClosed(first.Done()), false)
	committed(6, 8, raft.Voter)
	expect(t, "the second has ended", isClosed(second.Done()), true)
	expect(t, "its outcome", second.Err(), nil)
	expect(t, "the first has ended, too", isClosed(first.Done()), true)
	expect(t, "replaced by the second", errors.Is(first.Err(), ErrSuperseded), true)
	expect(t, "one of which no leader has said anything has ended", isClosed(other.Done()), false)
	for _, ch := range []*MembersChange{first, second} {
		err := ch.Err()
		g.AbandonChange(ch)
		m.work()
		expect(t, "its outcome when its caller leaves", ch.Err(), err)
	}
}

// TestFirstBase: a change that was decided on the first configuration is not made on a later one, although the
// first one has no number by which it could be told.
func TestFirstBase(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	for _, want := range []error{nil, &raft.ChangeError{}} {
		ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members, Base: FirstBase})
		c.settle()
		var stale *raft.ChangeError
		refused := errors.As(ch.Err(), &stale)
		if !isClosed(ch.Done()) || refused != (want != nil) || refused && stale.Reason != raft.ChangeStale {
			t.Errorf("it has ended: %v, with %v", isClosed(ch.Done()), ch.Err())
		}
	}
}

// TestChangeIsAskedForAgain: a leader that is busy, or that does not lead any more, has not said no. It is asked
// again, and a caller that gives up is told what it has waited for.
func TestChangeIsAskedForAgain(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.member(2)
	for _, reason := range []raft.ChangeReason{raft.ChangeBusy, raft.ChangeNotLeader} {
		ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members})
		m.work()
		expect(t, "questions", len(take[raft.ForwardChange](c, 1)), 1)
		m.receive(1, raft.ForwardChangeReply{Term: m.term(), ID: ch.change.ID, Reason: reason, Detail: "later"})
		m.work()
		expect(t, "it has ended", isClosed(ch.Done()), false)
		m.alone(c.raft.HeartbeatTicks - 1)
		m.tick()
		expect(t, "questions", len(take[raft.ForwardChange](c, 1)), 1)
		expect(t, "questions that may have been answered", ch.asks, 2) // TestStaleInDoubt shows why that counts
		m.group.AbandonChange(ch)
		m.work()
		var why *raft.ChangeError
		if !errors.As(ch.Err(), &why) || why.Reason != reason || !errors.Is(ch.Err(), ErrUnknownOutcome) {
			t.Errorf("it was given up with %v", ch.Err())
		}
	}
}

// TestRemovedStops: a member that has applied its own removal stops when no leader speaks to it any more. A new
// server, which is in no configuration yet, waits for as long as it takes.
func TestRemovedStops(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(3)
	without3(c, func() bool { return m.group.onShard.committed.String() == "(1 2)" })
	m.alone(2 * m.group.onShard.raft.ElectionTicks())
	expect(t, "why it has stopped within two election timeouts", m.group.Err(), nil)
	m.alone(2 * m.group.onShard.raft.ElectionTicks())
	expect(t, "stopped because it was removed", errors.Is(m.group.Err(), ErrRemoved), true)

	c = newCluster(t, 3)
	c.raft.Configuration.Members = c.raft.Configuration.Members[:2]
	m = c.member(3)
	m.start()
	m.alone(10 * m.group.onShard.raft.ElectionTicks())
	expect(t, "why a new one has stopped", m.group.Err(), nil)
}

// TestChangeLostWithItsLeader: a leader has taken a change on, and dies before another member has it. The next
// leader is asked for it, because otherwise it would never be made.
func TestChangeLostWithItsLeader(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	m := c.member(2)
	ch := m.group.ChangeMembers(raft.Change{Members: raft.NewConfiguration(1, 2, 3).Members})
	m.work()
	c.deliver(take[raft.ForwardChange](c, 1)[0])
	c.member(1).work()
	answers := take[raft.ForwardChangeReply](c, 2)
	c.network = nil
	c.deliver(answers[0])
	m.work()
	expect(t, "taken by the leader", ch.taken, true)
	c.depose(1, 3)
	c.pass(5)
	expect(t, "made", isClosed(ch.Done()), true)
	expect(t, "its outcome", ch.Err(), nil)
}

// TestChangeThatASnapshotPassesOver: the leader has accepted a change, and another one after it, and both came
// with a snapshot. So the log will never tell of the first one, and the leader is asked again.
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
	m.group.onShard.configured(later)
	expect(t, "it has ended before the leader was asked again", isClosed(ch.Done()), false)
	for range c.raft.ElectionTicks {
		m.receive(1, raft.AppendEntries{Term: m.term()})
		m.tick()
	}
	expect(t, "questions", len(take[raft.ForwardChange](c, 1)), 1)
	m.receive(1, raft.ForwardChangeReply{Term: m.term(), ID: ch.change.ID, Reason: raft.ChangeStale})
	m.work()
	expect(t, "it has ended", isClosed(ch.Done()), true)
	expect(t, "its outcome is unknown", errors.Is(ch.Err(), ErrUnknownOutcome), true)
}

// TestAbandonedChangeSaysHowFarItIs: a caller that gives up learns whether the change goes on, because it may want
// to take it back.
func TestAbandonedChangeSaysHowFarItIs(t *testing.T) {
	g := newCluster(t, 3).startAll().member(2).group
	for _, test := range []struct {
		change  MembersChange
		want    string
		unknown bool
	}{
		{MembersChange{seen: true, taken: true}, "has started and continues", false},
		{MembersChange{taken: true}, "the leader has accepted", true},
		{MembersChange{}, "was not started", true},
	} {
		ch := &test.change
		ch.ending = newEnding()
		ch.abandon(g)
		err := ch.Err()
		if !strings.Contains(err.Error(), test.want) || errors.Is(err, ErrUnknownOutcome) != test.unknown {
			t.Errorf("%v, want %q, an unknown outcome: %v", err, test.want, test.unknown)
		}
	}
}

// TestFollowChange: a call that only follows a change ends with that change, or when its configuration is gone.
func TestFollowChange(t *testing.T) {
	c := newCluster(t, 3).startAll()
	g := c.member(1).group
	without3(c, func() bool { return g.onShard.raft.Configuration().Change != 0 })
	id := g.onShard.raft.Configuration().Change
	follower, truncated := g.ChangeMembers(raft.Change{ID: id, Base: id}), g.ChangeMembers(raft.Change{ID: 9, Base: 9})
	c.member(1).work()
	g.onShard.tickWaiters()
	expect(t, "begun before its commit", isClosed(follower.Begun()), false)
	expect(t, "a change that is not in force is stale", errors.As(truncated.Err(), new(*raft.ChangeError)), true)
	c.settle()
	expect(t, "at its end", isClosed(follower.Done()), true)
	expect(t, "its outcome", follower.Err(), nil)
	expect(t, "the last change", g.onShard.committed.Change, id)
}
