package host

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestVouch: a member that was away knows another one with the directory that this one had before it was removed and
// added again. A voter vouches for the new directory. The member then accepts the directory as its leader, and for
// nothing else, until its own configuration has it.
func TestVouch(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.member(1)
	g := m.group
	c.elect(1)
	for id := raft.NodeID(2); id <= 3; id++ {
		m.host.Admit(id, c.member(id).host.Identity().Incarnation)
	}
	c.settle()
	old := g.Configuration().Members[1].Incarnation
	term := g.onShard.raft.Status().Term
	index := g.onShard.raft.Status().CommitIndex + 7
	if m.host.Admit(2, old) != nil || m.host.Admit(2, old+1) == nil {
		t.Fatal("before anybody says so, another folder is let in")
	}
	connected := true
	m.host.transport = rechecked{post{m}, func() { connected = connected && m.host.Admit(2, old) == nil }}

	m.receive(3, raft.RequestVoteReply{Term: term, Leader: raft.Vouch{ID: 2, Incarnation: old + 1, Index: index}})
	m.work()
	if err := m.host.Admit(2, old+1); err != nil {
		t.Errorf("the folder that a voter vouches for: %v", err)
	}
	if m.host.Admit(2, old) == nil {
		t.Error("the folder of before is let in, too")
	}
	if connected {
		t.Error("the connection of the folder of before stays")
	}
	m.receive(3, raft.RequestVoteReply{Term: term, Leader: raft.Vouch{ID: 2, Incarnation: old + 2, Index: index - 1}})
	m.work()
	if m.host.Admit(2, old+2) == nil {
		t.Error("the word of an earlier configuration counts more than that of a later one")
	}

	c.network = nil
	m.receive(2, raft.RequestVote{
		Term: term + 9, CandidateID: 2, LastLogIndex: 99, LastLogTerm: term + 8, Transfer: true,
	})
	m.work()
	if got := g.onShard.raft.Status().Term; got != term {
		t.Errorf("who is let in to lead asks for a vote, and the term is %d, want %d", got, term)
	}
	m.receive(2, raft.AppendEntries{Term: term + 1, LeaderID: 2, PrevLogIndex: 99, PrevLogTerm: term})
	m.work()
	if got := g.onShard.raft.Status(); got.Term != term+1 || got.Leader != 2 {
		t.Errorf("who is let in to lead does not: %+v", got)
	}

	g.vouch.end(index - 1)
	if m.host.Admit(2, old+1) != nil {
		t.Error("the word is forgotten before its time")
	}
	g.vouch.end(index)
	if m.host.Admit(2, old) != nil || m.host.Admit(2, old+1) == nil {
		t.Error("its own configuration is as new as what it was told, and does not count")
	}
}

// TestVouchForEach: two members came back with other directories by one configuration; one leads, and then the other.
func TestVouchForEach(t *testing.T) {
	c := newCluster(t, 5).startAll()
	m := c.elect(1)
	c.settle()
	ms := m.group.Configuration().Members
	term, index := m.group.onShard.raft.Status().Term, m.group.onShard.raft.Status().CommitIndex+7
	for _, id := range []raft.NodeID{2, 3} {
		m.receive(4, raft.RequestVoteReply{
			Term: term, Leader: raft.Vouch{ID: id, Incarnation: ms[id-1].Incarnation + 1, Index: index},
		})
		m.work()
	}
	for _, id := range []raft.NodeID{2, 3} {
		if err := m.host.Admit(id, ms[id-1].Incarnation+1); err != nil {
			t.Errorf("n%d may lead, and is refused: %v", id, err)
		}
	}
}

// rechecked is a transport that asks again whenever it is told to.
type rechecked struct {
	post
	recheck func()
}

func (r rechecked) Recheck() { r.recheck() }

// TestVouchEndsWithItsConnection: a directory was accepted as leader on a voter's word, and was removed since. When
// the member's own configuration says so, the connection is checked again, by that configuration. Otherwise
// everything that the directory says would count.
func TestVouchEndsWithItsConnection(t *testing.T) {
	for _, late := range []bool{false, true} {
		vouchEndsWithItsConnection(t, late)
	}
}

// late: that it is committed comes with another message.
func vouchEndsWithItsConnection(t *testing.T, late bool) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	c.settle()
	g := m.group
	old := g.Configuration().Members[1].Incarnation
	term, last := g.onShard.raft.Status().Term, g.onShard.raft.Status().LastIndex
	m.receive(3, raft.RequestVoteReply{Term: term, Leader: raft.Vouch{ID: 2, Incarnation: old + 1, Index: last + 1}})
	m.work()
	connected := m.host.Admit(2, old+1) == nil
	if !connected {
		t.Fatal("the folder that a voter vouches for is not let in")
	}
	m.host.transport = rechecked{post{m}, func() { connected = connected && m.host.Admit(2, old+1) == nil }}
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
		t.Error("the connection of the folder that was vouched for stays")
	}
}

// TestVouchEndsForOne: voters have vouched for two leaders. The member's own configuration is as new as the first
// word, which ends, and not yet as new as the second, which goes on.
func TestVouchEndsForOne(t *testing.T) {
	var v vouch
	v.keep(raft.Vouch{ID: 2, Incarnation: 22, Index: 5})
	v.keep(raft.Vouch{ID: 3, Incarnation: 33, Index: 9})
	expect(t, "the folder of n2, if any will do", v.folder(raft.Member{ID: 2}), 0)
	expect(t, "ended before the first", v.end(4), false)
	expect(t, "ended at the first", v.end(5), true)
	expect(t, "the folder of n2", v.folder(raft.Member{ID: 2, Incarnation: 2}), 2)
	expect(t, "the folder of n3", v.folder(raft.Member{ID: 3, Incarnation: 3}), 33)
	expect(t, "ended at the second", v.end(9), true)
	expect(t, "the folder of n3", v.folder(raft.Member{ID: 3, Incarnation: 3}), 3)
}

// TestVouchOnceMore: a leader has come back with yet another directory, and a later word says so. When the member's
// own configuration has that directory, the directory may do everything that members do, although the word has not
// ended.
func TestVouchOnceMore(t *testing.T) {
	g := newCluster(t, 3).startAll().member(1).group
	c := g.Configuration()
	c.Members = slices.Clone(c.Members)
	folder := c.Members[1].Incarnation
	for i := range raft.Index(2) {
		g.vouchedFor(raft.Vouch{ID: 2, Incarnation: folder + 1 + uint64(i), Index: 5 + i})
	}
	expect(t, "the folder that is let in", g.vouch.folder(c.Members[1]), folder+2)
	expect(t, "to lead only", g.leadsOnly(2), true)
	c.Members[1].Incarnation = folder + 2
	g.configuration.Store(&c)
	expect(t, "to lead only, when it is known", g.leadsOnly(2), false)
}
