package host

import (
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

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

// TestLateRemovalReportToNewMember: a server with an empty log gets a report that it is not a member. The report may be
// from a voter that lags, or may answer the server's previous process. So the server stops only if no leader contacts
// it soon afterwards. The leader's connection may break again before the next tick.
func TestLateRemovalReportToNewMember(t *testing.T) {
	for _, isContacted := range []bool{false, true} {
		m := newCluster(t, 3).member(3)
		m.start()
		m.receive(2, raft.RequestVoteReply{Term: 1, PreVote: true, Founded: true, Stranger: 1})
		m.work()
		m.tickIsolated(2 * m.group.onShard().raft.ElectionTicks())
		expect(t, "why it has stopped within two election timeouts", m.group.Err(), nil)
		if isContacted {
			m.receive(1, raft.AppendEntries{Term: 1, LeaderID: 1, PrevLogIndex: 7, PrevLogTerm: 1})
			m.work()
			m.host.Unreachable(1)
			m.work()
		}
		m.tickIsolated(4 * m.group.onShard().raft.ElectionTicks())
		err := m.group.Err()
		if isContacted {
			expect(t, "why it has stopped after a leader's message", err, nil)
		} else if !errors.Is(err, ErrRemoved) || !strings.Contains(err.Error(), "add it, and let it join") {
			t.Errorf("without a leader, its error is %v", err)
		}
	}
}

// TestRemovalReportAfterFirstLeader: a server with an empty log does not stop at a report that arrives after a leader's
// message. That holds even if the connection to that leader has broken since.
func TestRemovalReportAfterFirstLeader(t *testing.T) {
	for _, isBroken := range []bool{false, true} {
		m := newCluster(t, 3).member(3)
		m.start()
		m.receive(1, raft.AppendEntries{Term: 1, LeaderID: 1, PrevLogIndex: 7, PrevLogTerm: 1})
		m.work()
		if isBroken {
			m.host.Unreachable(1)
			m.work()
		}
		m.receive(2, raft.RequestVoteReply{Term: 1, PreVote: true, Stranger: 1})
		m.work()
		if err := m.group.Err(); err != nil {
			t.Errorf("connection broken: %v; it stops: %v", isBroken, err)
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
