package host

import (
	"errors"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// bootstrapHold is the result of Config.HoldBootstrap.
type bootstrapHold struct {
	yieldsToLog bool
	cause       error
}

var errHeld = errors.New("held")

// startWith is start with another configuration and state machine.
func (m *member) startWith(edit func(*Config), machine Machine) {
	m.c.t.Helper()
	m.starts++
	config := m.config()
	edit(&config)
	h, err := Open(config)
	if err == nil {
		m.group, err = h.Join(testGroup, m.c.raft, machine)
	}
	if err != nil {
		m.c.t.Fatalf("n%d does not start: %v", m.id, err)
	}
	m.host, m.now = h, 0
	h.Connect(testTransport{m})
}

func (m *member) startHeld(hold *bootstrapHold) {
	m.machine = &recorder{}
	m.startWith(func(c *Config) {
		c.HoldBootstrap = func(raft.GroupID) (bool, error) { return hold.yieldsToLog, hold.cause }
	}, m.machine)
}

// TestHeldMemberIsSilent: it neither campaigns nor votes, so no cluster forms with it.
func TestHeldMemberIsSilent(t *testing.T) {
	for _, size := range []int{1, 2} {
		c, hold := newCluster(t, size), &bootstrapHold{yieldsToLog: true, cause: errHeld}
		m := c.member(1)
		m.startHeld(hold)
		expect(t, "the cause at the start", m.group.Status().Hold, errHeld)
		if size == 2 {
			c.member(2).start()
		}
		c.pass(100)
		for _, each := range c.members {
			expect(t, "the term", each.group.Status().Term, 0)
		}
		hold.cause = nil
		c.pass(100)
		if s := m.group.Status(); s.Hold != nil || s.Leader == 0 {
			t.Errorf("of %d members, after the hold: %+v", size, s)
		}
	}
}

// TestOnlyALogEndsAHold: and only that of an archive, whose backups may be the running group's.
func TestOnlyALogEndsAHold(t *testing.T) {
	for name, test := range map[string]struct {
		message  raft.Message
		showsLog bool
	}{
		"a leader":               {raft.AppendEntries{Term: 1, LeaderID: 2}, true},
		"a candidate with a log": {raft.RequestVote{Term: 2, CandidateID: 2, LastLogIndex: 1, LastLogTerm: 1}, true},
		"an empty candidate":     {raft.RequestVote{Term: 2, CandidateID: 2}, false},
		"another message":        {raft.ReadIndex{Term: 1, Seq: 1}, false},
	} {
		for _, yieldsToLog := range []bool{true, false} {
			m := newCluster(t, 3).member(1)
			m.startHeld(&bootstrapHold{yieldsToLog, errHeld})
			m.receive(2, test.message)
			m.work()
			s := m.group.Status()
			ends := yieldsToLog && test.showsLog
			if (s.Hold == nil) != ends || !ends && (s.Term > 0 || len(m.c.network) > 0) {
				t.Errorf("%s, yielding: %t: %+v", name, yieldsToLog, s)
			}
		}
	}
}

// TestOnlyAnEmptyMemberIsHeld: one that has voted has taken part in the bootstrap.
func TestOnlyAnEmptyMemberIsHeld(t *testing.T) {
	c := newCluster(t, 3)
	m := c.member(1)
	m.start()
	m.receive(2, raft.AppendEntries{Term: 1, LeaderID: 2})
	m.work()
	m.close()
	m.startHeld(&bootstrapHold{cause: errHeld})
	if s := m.group.Status(); s.Term != 1 || s.LastIndex != 0 || s.Hold != nil {
		t.Errorf("after a restart: %+v", s)
	}
}

// TestHeldMemberThatHasLostItsDirectory: its hold ends, but it must not bootstrap.
func TestHeldMemberThatHasLostItsDirectory(t *testing.T) {
	c, hold := newCluster(t, 1), &bootstrapHold{cause: errHeld}
	c.raft.Configuration.Members[0].Incarnation = 0
	m := c.member(1)
	m.startHeld(hold)
	if err := m.host.SetReplacing(true); err != nil {
		t.Fatal(err)
	}
	hold.cause = nil
	c.pass(100)
	if s := m.group.Status(); s.Hold != nil || s.Term != 0 {
		t.Errorf("got %+v", s)
	}
}

// TestWhichMessageReachesAHeldCore: the one that ends the hold does. No earlier one may take effect later.
func TestWhichMessageReachesAHeldCore(t *testing.T) {
	for name, test := range map[string]struct {
		hold bootstrapHold
		want raft.Term
	}{
		"the hold stays":       {bootstrapHold{false, errHeld}, 0},
		"it yields to the log": {bootstrapHold{true, errHeld}, 7},
		"its cause is gone":    {bootstrapHold{}, 7},
	} {
		m, hold := newCluster(t, 3).member(1), &bootstrapHold{cause: errHeld}
		m.startHeld(hold)
		*hold = test.hold
		m.receive(2, raft.AppendEntries{Term: 7, LeaderID: 2})
		m.work()
		hold.cause = nil
		m.tick()
		m.work()
		expect(t, name+": the term", m.term(), test.want)
		expect(t, name+": the hold", m.group.Status().Hold, nil)
	}
}

// TestJoinerIsNotHeld: it cannot bootstrap, and must accept the leader's log.
func TestJoinerIsNotHeld(t *testing.T) {
	c := newCluster(t, 3)
	c.raft.Configuration = raft.Configuration{}
	m := c.member(1)
	m.startHeld(&bootstrapHold{cause: errHeld})
	expect(t, "the hold", m.group.Status().Hold, nil)
}
