package host

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestConfirmIncarnation: a member that was offline knows another one with the incarnation from before it was removed
// and added again. A voter confirms the new incarnation. The member then accepts it as its leader, and for nothing
// else, until its own configuration has it.
func TestConfirmIncarnation(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	g := m.group
	c.elect(1)
	for id := raft.NodeID(2); id <= 3; id++ {
		m.host.Admit(id, c.member(id).host.Identity().Incarnation)
	}
	c.settle()
	old := g.Configuration().Members[1].Incarnation
	term := g.onShard().raft.Status().Term
	index := g.onShard().raft.Status().CommitIndex + 7
	if m.host.Admit(2, old) != nil || m.host.Admit(2, old+1) == nil {
		t.Fatal("without a confirmation, another incarnation is admitted")
	}
	connected := true
	m.host.transport = rechecked{testTransport{m}, func() { connected = connected && m.host.Admit(2, old) == nil }}

	m.receive(3, raft.RequestVoteReply{Term: term, Leader: raft.Vouch{ID: 2, Incarnation: old + 1, Index: index}})
	m.work()
	if err := m.host.Admit(2, old+1); err != nil {
		t.Errorf("the confirmed incarnation: %v", err)
	}
	if m.host.Admit(2, old) == nil {
		t.Error("the previous incarnation is admitted, too")
	}
	if connected {
		t.Error("the connection of the previous incarnation stays open")
	}
	m.receive(3, raft.RequestVoteReply{Term: term, Leader: raft.Vouch{ID: 2, Incarnation: old + 2, Index: index - 1}})
	m.work()
	if m.host.Admit(2, old+2) == nil {
		t.Error("an earlier confirmation overrides a later one")
	}

	c.network = nil
	m.receive(2, raft.RequestVote{
		Term: term + 9, CandidateID: 2, LastLogIndex: 99, LastLogTerm: term + 8, Transfer: true,
	})
	m.work()
	if got := g.onShard().raft.Status().Term; got != term {
		t.Errorf("a peer admitted only as leader asks for a vote, and the term is %d, want %d", got, term)
	}
	m.receive(2, raft.AppendEntries{Term: term + 1, LeaderID: 2, PrevLogIndex: 99, PrevLogTerm: term})
	m.work()
	if got := g.onShard().raft.Status(); got.Term != term+1 || got.Leader != 2 {
		t.Errorf("a peer admitted as leader does not lead: %+v", got)
	}

	g.confirmations.expire(index - 1)
	if m.host.Admit(2, old+1) != nil {
		t.Error("the confirmation expires too early")
	}
	g.confirmations.expire(index)
	if m.host.Admit(2, old) != nil || m.host.Admit(2, old+1) == nil {
		t.Error("its own configuration is as new as the confirmation, but is ignored")
	}
}

// TestConfirmEachIncarnation: one configuration has re-added two members with new incarnations; one leads, and then the
// other.
func TestConfirmEachIncarnation(t *testing.T) {
	c := newCluster(t, 5).startAll()
	m := c.elect(1)
	c.settle()
	ms := m.group.Configuration().Members
	term, index := m.group.onShard().raft.Status().Term, m.group.onShard().raft.Status().CommitIndex+7
	for _, id := range []raft.NodeID{2, 3} {
		m.receive(4, raft.RequestVoteReply{
			Term: term, Leader: raft.Vouch{ID: id, Incarnation: ms[id-1].Incarnation + 1, Index: index},
		})
		m.work()
	}
	for _, id := range []raft.NodeID{2, 3} {
		if err := m.host.Admit(id, ms[id-1].Incarnation+1); err != nil {
			t.Errorf("n%d may lead, and is rejected: %v", id, err)
		}
	}
}

// rechecked is a transport that calls a hook for each Recheck.
type rechecked struct {
	testTransport
	recheck func()
}

func (r rechecked) Recheck() { r.recheck() }

// TestConfirmationEndsWithItsConnection: an incarnation was accepted as leader on a voter's confirmation, and was
// removed since. When the member's own configuration shows that, the connection is rechecked against it. Otherwise all
// messages of that incarnation would count.
func TestConfirmationEndsWithItsConnection(t *testing.T) {
	for _, late := range []bool{false, true} {
		testConfirmationExpiry(t, late)
	}
}

// If late is set, the commit index arrives in a separate message.
func testConfirmationExpiry(t *testing.T, late bool) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	c.settle()
	g := m.group
	old := g.Configuration().Members[1].Incarnation
	term, last := g.onShard().raft.Status().Term, g.onShard().raft.Status().LastIndex
	m.receive(3, raft.RequestVoteReply{Term: term, Leader: raft.Vouch{ID: 2, Incarnation: old + 1, Index: last + 1}})
	m.work()
	connected := m.host.Admit(2, old+1) == nil
	if !connected {
		t.Fatal("the confirmed incarnation is not admitted")
	}
	m.host.transport = rechecked{testTransport{m}, func() { connected = connected && m.host.Admit(2, old+1) == nil }}
	es := []raft.Entry{{Term: term + 1, Index: last + 1}}
	for i := range raft.Index(2) {
		cfg := g.Configuration().Configuration
		cfg.Members = slices.Clone(cfg.Members)
		cfg.Members[1].Incarnation = old + 1 + uint64(i)
		es = append(es, raft.Entry{
			Term: term + 1, Index: last + 2 + i, Type: raft.EntryConfiguration,
			Data: raft.AppendConfiguration(nil, cfg),
		})
	}
	brings := raft.AppendEntries{
		Term: term + 1, LeaderID: 3, PrevLogIndex: last, PrevLogTerm: term, Entries: es, LeaderCommit: last + 3,
	}
	if late {
		brings.LeaderCommit = last
		m.receive(3, brings)
		m.work()
		brings = raft.AppendEntries{
			Term: term + 1, LeaderID: 3, PrevLogIndex: last + 3, PrevLogTerm: term + 1, LeaderCommit: last + 3,
		}
	}
	m.receive(3, brings)
	m.work()
	if m.host.Admit(2, old+2) != nil || m.host.Admit(2, old+1) == nil {
		t.Error("its own configuration does not count")
	}
	if connected {
		t.Error("the connection of the confirmed incarnation stays open")
	}
}

// TestConfirmationEndsForOneLeader: voters have confirmed two leaders. The member's own configuration is as new as the
// first confirmation, which expires, but older than the second, which stays.
func TestConfirmationEndsForOneLeader(t *testing.T) {
	var v confirmations
	v.set(raft.Vouch{ID: 2, Incarnation: 22, Index: 5})
	v.set(raft.Vouch{ID: 3, Incarnation: 33, Index: 9})
	expect(t, "the incarnation of n2, if any is accepted", v.incarnationOf(raft.Member{ID: 2}), 0)
	expect(t, "expired before the first", v.expire(4), false)
	expect(t, "expired at the first", v.expire(5), true)
	expect(t, "the incarnation of n2", v.incarnationOf(raft.Member{ID: 2, Incarnation: 2}), 2)
	expect(t, "the incarnation of n3", v.incarnationOf(raft.Member{ID: 3, Incarnation: 3}), 33)
	expect(t, "expired at the second", v.expire(9), true)
	expect(t, "the incarnation of n3", v.incarnationOf(raft.Member{ID: 3, Incarnation: 3}), 3)
}

// TestConfirmNewerIncarnation: a leader returns with yet another incarnation, which a later confirmation reports. Once
// the member's own configuration has that incarnation, it counts as a full member, although the confirmation has not
// expired.
func TestConfirmNewerIncarnation(t *testing.T) {
	g := newCluster(t, 3).startAll().member(1).group
	c := g.Configuration()
	c.Members = slices.Clone(c.Members)
	base := c.Members[1].Incarnation
	for i := range raft.Index(2) {
		g.onShard().confirmLeader(raft.Vouch{ID: 2, Incarnation: base + 1 + uint64(i), Index: 5 + i})
	}
	expect(t, "the admitted incarnation", g.confirmations.incarnationOf(c.Members[1]), base+2)
	expect(t, "to lead only", g.admittedAsLeaderOnly(2), true)
	c.Members[1].Incarnation = base + 2
	g.configuration.Store(&c)
	expect(t, "to lead only, when it is known", g.admittedAsLeaderOnly(2), false)
}
