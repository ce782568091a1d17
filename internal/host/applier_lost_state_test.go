package host

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestLostStateComesFromTheLog: a state machine has lost its latest synced writes. It catches up from the local log.
func TestLostStateComesFromTheLog(t *testing.T) {
	c := newSoleCluster(t, 1)
	c.compaction.TailBytes = 1200 // it reaches back to the previous metadata-only snapshot
	m := c.member(1)
	m.start()
	c.elect(1)
	var older diskState
	for i := 0; i < 100; i++ {
		small := m.host.snapshots.List(testGroup)
		if len(small) == 2 && older.Index == 0 && i > 40 {
			older = diskState{Index: m.durable.Index, Term: m.durable.Term, Commands: slices.Clone(m.machine.commands)}
		}
		if older.Index > 0 && small[len(small)-1].Index > older.Index {
			break
		}
		c.fill(m, i, 1)
	}
	n := len(m.machine.commands)
	m.kill()
	k := &diskMachine{disk: m.fs}
	if err := k.reset(older); err != nil {
		t.Fatal(err)
	}
	m.start()
	m.expectRestores(0)
	c.fill(c.elect(1), n, 3)
	c.expectNumbered(n + 3)
}

// TestLostStateComesFromTheLeader: a state machine has lost its whole state. Until it is restored, its member serves no
// read that waits for an entry, does not become leader, and takes no snapshots.
func TestLostStateComesFromTheLeader(t *testing.T) {
	c := newSoleCluster(t, 3).startAll()
	c.fill(c.elect(1), 0, 100)
	lost := c.member(1)
	lost.kill()
	if err := (&diskMachine{disk: lost.fs}).reset(diskState{}); err != nil {
		t.Fatal(err)
	}
	lost.start()
	if s := lost.group.Status(); !s.LacksState {
		t.Fatalf("it starts as %+v", s)
	}
	read := lost.readAt(AtLeast(5))
	lost.tick()
	expect(t, "a read of an empty state machine", result(read), "waits")
	lost.stalled[PartReceiver] = true
	c.pass(100)
	for _, m := range c.members {
		if m.role() == raft.Leader {
			transfer := m.group.Transfer(lost.id)
			m.work()
			if err := transfer.Err(); err == nil || !strings.Contains(err.Error(), "has no state") {
				t.Errorf("a transfer to it: %v", err)
			}
		}
	}
	led := false
	for range 200 {
		c.pass(1)
		led = led || lost.role() == raft.Leader
	}
	if led {
		t.Errorf("it has led: %v, and is %v", led, lost.group.Status())
	}
	lost.host.applier.put(applyWork{group: lost.group, outgoing: 1})
	lost.work()
	lost.expectOutgoing(0)
	lost.stalled[PartReceiver] = false
	c.pass(200)
	if s := lost.group.Status(); s.LacksState || s.Role == raft.Leader {
		t.Errorf("it has come to %+v", s)
	}
	if got := result(read); got == "waits" {
		t.Errorf("the read %s", got)
	}
	lost.expectRestores(1)
	for _, m := range c.members {
		if m.role() == raft.Leader {
			c.fill(m, 100, 20)
		}
	}
	c.pass(20)
	c.expectNumbered(120)
}

// TestLostStateComesFromALearner: the only voter has lost its state. It can change the members meanwhile, and it stays
// the leader of its term while it receives the learner's snapshot.
func TestLostStateComesFromALearner(t *testing.T) {
	c := newSoleCluster(t, 2)
	members := c.raft.Configuration.Members
	members[1].Suffrage, members[1].Target = raft.Learner, raft.Learner
	lost := c.startAll().elect(1)
	c.fill(lost, 0, 100)
	lost.kill()
	if err := (&diskMachine{disk: lost.fs}).reset(diskState{}); err != nil {
		t.Fatal(err)
	}
	lost.start()
	lost.stalled[PartReceiver] = true
	change := lost.group.ChangeMembers(raft.Change{Members: members})
	c.pass(30)
	if s := lost.group.Status(); !isClosed(change.Done()) || change.Err() != nil || !errors.Is(s.Lag, ErrStateLost) {
		t.Fatalf("the change has completed: %v, with %v; the lag is %v", isClosed(change.Done()), change.Err(), s.Lag)
	}
	term := lost.term()
	lost.stalled[PartReceiver] = false
	c.pass(300)
	lost.expectRestores(1)
	c.fill(lost, 100, 20)
	c.pass(20)
	c.expectNumbered(120)
	expect(t, "the term", lost.term(), term)
}

// TestLostStateComesFromAnyLeader: the leader takes full snapshots for itself, and has none that is new enough. It
// takes one, although there are no more writes.
func TestLostStateComesFromAnyLeader(t *testing.T) {
	for _, logBytes := range []int64{5000, 1 << 20} { // it has an old one, or none
		c := newSoleCluster(t, 3)
		leader, lost := c.member(1), c.member(3)
		c.member(2).start()
		lost.start()
		small := c.compaction
		c.soleCopy, c.compaction.LogBytes = false, logBytes
		leader.start()
		c.soleCopy, c.compaction = true, small
		c.fill(c.elect(1), 0, 150)
		lost.kill()
		if err := (&diskMachine{disk: lost.fs}).reset(diskState{}); err != nil {
			t.Fatal(err)
		}
		lost.start()
		c.pass(1500)
		c.expectNumbered(150)
		if lost.durable.restoredAt != leader.group.AppliedIndex() {
			t.Errorf("the state machine was restored at index %d", lost.durable.restoredAt)
		}
	}
}

// TestRequestForStateAtIndexZero: no member sends that, and the leader must not panic.
func TestRequestForStateAtIndexZero(t *testing.T) {
	c := newSoleCluster(t, 3).startAll()
	m := c.elect(1)
	c.fill(m, 0, 100)
	m.receive(3, raft.InstallSnapshotReply{Term: m.term()})
	c.pass(5)
	expect(t, "full snapshots", m.durable.snapshots, 1)
}
