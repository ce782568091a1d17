package host

import (
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

func TestTransfer(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	handed := leader.group.Transfer(2)
	held := leader.propose("while it is handed over")
	c.settle()
	c.pass(2)
	<-handed.Done()
	if err := handed.Err(); err != nil {
		t.Errorf("the lead was not handed over: %v", err)
	}
	if c.member(2).role() != raft.Leader {
		t.Errorf("n2 does not lead: %v", c.member(2).group.Status())
	}
	c.pass(2)
	_, err := leader.group.Outcome(held)
	if err != nil || c.member(3).machine.commands[0] != "while it is handed over" {
		t.Errorf("a command that came meanwhile: %v; n3 has applied %v", err, c.member(3).machine.commands)
	}
}

func TestTransferRejects(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	for to, want := range map[raft.NodeID]string{1: "it is already the leader", 9: "not a voter"} {
		rejected := leader.group.Transfer(to)
		c.settle()
		<-rejected.Done()
		if err := rejected.Err(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("transfer to n%d: %v, want %q", to, err, want)
		}
	}
	rejected := c.member(2).group.Transfer(0)
	c.settle()
	if <-rejected.Done(); rejected.Err() == nil {
		t.Error("a follower handed over")
	}
}

// TestE26_TransferEnds: the target never responds; the leader stays, and loses no proposal that was made meanwhile.
func TestE26_TransferEnds(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	handed := leader.group.Transfer(2)
	leader.work()
	take[raft.TimeoutNow](c, 2)
	held, forwarded := leader.propose("while it is handed over"), c.member(3).propose("passed on meanwhile")
	c.settle()
	select {
	case <-held.Done():
		t.Error("a command was appended while the lead was being handed over")
	default:
	}
	c.pass(25)
	expect(t, "a command that was passed on meanwhile", firstWord(c.member(3).outcome(forwarded)), "applied")
	<-handed.Done()
	if err := handed.Err(); err == nil || !strings.Contains(err.Error(), "did not take over") {
		t.Errorf("the transfer ended with %v", err)
	}
	<-held.Done()
	if _, err := leader.group.Outcome(held); err != nil {
		t.Errorf("the command that waited: %v", err)
	}
}

// TestTransferHoldsProposalsNoLongerThanItLasts: proposals that are held during a leadership transfer go to the next
// leader as soon as it is known, not at the next tick. That holds on the old leader and on the other members.
func TestTransferHoldsProposalsNoLongerThanItLasts(t *testing.T) {
	c := newCluster(t, 3).startAll()
	old := c.elect(1)
	old.group.Transfer(2)
	old.work()
	ask := take[raft.TimeoutNow](c, 2)
	expect(t, "messages that ask n2 to stand", len(ask), 1)
	first, second := old.propose("first"), c.member(3).propose("second")
	c.settle()
	expect(t, "held by the old leader", old.outcome(first), "waits")
	expect(t, "held by a follower", c.member(3).outcome(second), "waits")
	c.deliver(ask[0])
	c.settle()
	expect(t, "n2", c.member(2).role(), raft.Leader)
	expect(t, "held by the old leader", firstWord(old.outcome(first)), "applied")
	expect(t, "held by a follower", firstWord(c.member(3).outcome(second)), "applied")
}

// TestTransferEndsWithoutASuccessor: a leader starts a leadership transfer, is partitioned, and steps down. The
// transfer fails, because no other leader is known or the same member leads again. Otherwise its caller would wait
// forever, or mistake that for success.
func TestTransferEndsWithoutASuccessor(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	handed := m.group.Transfer(2)
	m.tickIsolated(2*m.group.onShard().raft.ElectionTicks() - 1)
	expect(t, "n1", m.role() == raft.Leader, false)
	expect(t, "the transfer has completed while a response may still arrive", isClosed(handed.Done()), false)
	m.tickIsolated(1)
	expect(t, "the transfer has completed", isClosed(handed.Done()), true)
	expect(t, "because no leader is known", errors.Is(handed.Err(), ErrNoLeader), true)

	c = newCluster(t, 3).startAll()
	m = c.elect(1)
	handed = m.group.Transfer(2)
	m.work()
	take[raft.TimeoutNow](c, 2)
	m.receive(3, raft.AppendEntriesReply{Term: m.term() + 1})
	m.work()
	for _, id := range []raft.NodeID{2, 3} {
		c.member(id).host.Unreachable(1)
	}
	c.elect(1)
	expect(t, "the transfer has completed", isClosed(handed.Done()), true)
	if err := handed.Err(); err == nil || !strings.Contains(err.Error(), "elected again") {
		t.Errorf("n1 leads again, and the transfer has completed with %v", err)
	}
}
