package raft

import (
	"errors"
	"strings"
	"testing"
)

// TestCommittedJointConfigurationIsLeft: a committed joint configuration cannot be rolled back, not even between its
// commit and the next Effects. That call then advances to the new voters.
func TestCommittedJointConfigurationIsLeft(t *testing.T) {
	c := newCluster(3, Config{ElectionTicks: 10, HeartbeatTicks: 1})
	for _, s := range c.servers {
		c.start(s)
	}
	l := c.server(1)
	for l.raft.commitIndex == 0 {
		l.raft.Tick()
		c.settle(l)
		for len(c.network) > 0 {
			c.deliver(c.network[0])
		}
	}
	if err := c.change(l, Change{ID: 1, Members: NewConfiguration(1, 2).Members}); err != nil {
		t.Fatal(err)
	}
	c.settle(l)
	for !l.raft.Configuration().Joint() {
		c.deliver(c.network[0])
	}
	joint := l.raft.Configuration().Index
	for id := NodeID(2); id <= 3; id++ {
		m := AppendEntriesReply{Term: l.raft.Term(), Success: true, MatchIndex: joint}
		if err := l.raft.Receive(id, m); err != nil {
			t.Fatal(err)
		}
	}
	if l.raft.commitIndex < joint {
		t.Fatal("it is not committed")
	}
	err := c.change(l, Change{ID: 2, Base: 1, Members: NewConfiguration(1, 2, 3).Members})
	if rejected := (*ChangeError)(nil); !errors.As(err, &rejected) || rejected.Reason != ChangeBusy {
		t.Errorf("a committed joint configuration was rolled back: %v", err)
	}
	l.raft.Effects()
	if got := l.raft.Configuration().String(); got != "(1 2)" {
		t.Errorf("the next effects leave it for %s", got)
	}
}

// TestBadChanges: an invalid forwarded change has no effect.
func TestBadChanges(t *testing.T) {
	r := follower(t, Config{})
	for _, test := range []struct {
		m    Message
		want string
	}{
		{ForwardChange{Change: Change{ID: 1}}, "term or change ID is zero"},
		{ForwardChange{Term: 1}, "term or change ID is zero"},
		{ForwardChange{Term: 1, Change: Change{ID: 1, Members: []Member{{Suffrage: Voter}}}}, "invalid member: ID 0"},
		{ForwardChange{Term: 1, Change: Change{ID: 1, Members: []Member{{ID: 1, Suffrage: 3}}}}, "Suffrage(3)"},
		{ForwardChangeReply{ID: 1}, "term zero"},
		{AppendEntries{Term: 1, LeaderID: 2, Entries: []Entry{{Term: 1, Index: 1, Type: EntryConfiguration}}},
			"entry 1 is not a configuration"},
		{AppendEntries{Term: 1, LeaderID: 2, Entries: []Entry{{Term: 1, Index: 1, Type: EntryConfiguration,
			Data: AppendConfiguration(nil, Configuration{})}}}, "entry 1 is not a configuration"},
		{InstallSnapshot{Term: 1, LeaderID: 2, LastIncludedIndex: 1, LastIncludedTerm: 1}, "too short"},
	} {
		err := r.Receive(2, test.m)
		if bad := (*BadMessageError)(nil); !errors.As(err, &bad) || !strings.Contains(err.Error(), test.want) {
			t.Errorf("%+v: %v, want %q", test.m, err, test.want)
		}
	}
	if r.Term() != 0 {
		t.Errorf("the term is %d", r.Term())
	}
}

// TestChangeWaits: a leader says what a change waits for, and other servers say that it waits for the leader.
func TestChangeWaits(t *testing.T) {
	r := follower(t, Config{})
	pending := NewConfiguration(1, 2, 3)
	pending.Members[2].Target = NonMember
	entry := Entry{Term: 1, Index: 1, Type: EntryConfiguration, Data: AppendConfiguration(nil, pending)}
	m := AppendEntries{Term: 1, LeaderID: 2, Entries: []Entry{entry}}
	if err := r.Receive(2, m); err != nil {
		t.Fatal(err)
	}
	if got := r.Status().ChangeWaits; got != "for the leader" {
		t.Errorf("a follower says: %s", got)
	}
}

// TestRejectedChangeStaysRejected: a forwarded change was rejected, and the follower was told that nothing has changed.
// A late duplicate does not start the change, even if the reason for the rejection no longer applies.
func TestRejectedChangeStaysRejected(t *testing.T) {
	c := newCluster(3, Config{ElectionTicks: 10, HeartbeatTicks: 1})
	for _, s := range c.servers {
		c.start(s)
	}
	l := c.server(1)
	for l.raft.commitIndex == 0 || l.raft.ticks-l.raft.ledSince <= 10 {
		l.raft.Tick()
		c.settle(l)
		for len(c.network) > 0 {
			if m := c.network[0]; m.from == 3 || m.To == 3 {
				c.network = c.network[1:]
				continue
			}
			c.deliver(c.network[0])
		}
	}
	m := ForwardChange{Term: l.raft.Term(), Change: Change{ID: 1, Members: NewConfiguration(1, 3).Members}}
	ask := func(m ForwardChange) ForwardChangeReply {
		t.Helper()
		if err := l.raft.Receive(2, m); err != nil {
			t.Fatal(err)
		}
		for _, e := range l.raft.effects.Messages {
			if reply, ok := e.Message.(ForwardChangeReply); ok {
				l.raft.effects.Messages = nil
				return reply
			}
		}
		t.Fatal("no reply")
		return ForwardChangeReply{}
	}
	if got := ask(m); got.Reason != ChangeUnreachable {
		t.Fatalf("n3 is unreachable, but the reply is %+v", got)
	}
	for id := uint64(2); id <= rejectedChangesMax; id++ {
		ask(ForwardChange{Term: m.Term, Change: Change{ID: id, Members: m.Change.Members}})
	}
	all := AppendEntriesReply{Term: m.Term, Success: true, MatchIndex: l.raft.log.last}
	if err := l.raft.Receive(3, all); err != nil {
		t.Fatal(err)
	}
	if got := ask(m); got.Reason != ChangeUnreachable || l.raft.Configuration().Index != 0 {
		t.Errorf("a duplicate got the reply %+v, and %v is in force", got, l.raft.Configuration())
	}
	another := ForwardChange{Term: m.Term, Change: Change{ID: 1000, Members: m.Change.Members}}
	if got := ask(another); got.Reason != 0 || len(l.raft.rejectedChanges) != rejectedChangesMax {
		t.Errorf("another change of that kind got the reply %+v, and %d rejections are remembered",
			got, len(l.raft.rejectedChanges))
	}
	l.raft.becomeFollower(0)
	if l.raft.rejectedChanges != nil {
		t.Error("the rejections were kept after the leader stepped down")
	}
}

// TestRollbackKeepsTheJointConfiguration: a truncation of the rollback puts it back in force.
func TestRollbackKeepsTheJointConfiguration(t *testing.T) {
	f := newFixture(t)
	f.lead()
	f.changeTo(1, 2)
	f.ackAll(f.log.last)
	joint := f.Configuration()
	f.changeTo(1, 2, 3)
	f.want(joint.Joint() && !f.Configuration().Joint(), "a rollback that leaves the earlier configuration joint")
}

// TestLastVotersWaitForTheirSuccessor: with Apart, removals wait for an addition if no voter would be left.
func TestLastVotersWaitForTheirSuccessor(t *testing.T) {
	f := newFixture(t, func(c *Config, _ *LogState) { c.Configuration = withIncarnations(NewConfiguration(1)) })
	f.lead()
	f.ReportMachine(MachineReport{LacksState: true}) // otherwise it stays because it has the last state
	f.ok(f.ChangeMembers(Change{ID: 1, Members: voters(4), Apart: true, Force: true}))
	f.drain()
	f.want(f.Configuration().Index == 6, "the change to stay pending")
}
