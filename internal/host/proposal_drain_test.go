package host

import (
	"errors"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestDrain: a draining group rejects new proposals, and waits for the pending ones, up to a timeout.
func TestDrain(t *testing.T) {
	c := newCluster(t, 3).startAll()
	c.elect(1)
	for _, id := range []raft.NodeID{1, 2} { // a leader, and a follower that forwards
		m := c.member(id)
		under := m.propose("x")
		d := m.group.startDrain()
		late := newProposal("late")
		expect(t, "a proposal that comes later", describe(0, m.group.Propose(late)), "not committed, closed")
		m.work()
		expect(t, "the drain has completed", isClosed(d.done), false)
		c.settle()
		expect(t, "the drain has completed", isClosed(d.done), true)
		expect(t, "the proposal in flight", firstWord(m.outcome(under)), "applied")
	}

	m := c.member(3)
	m.propose("lost")
	d := m.group.startDrain()
	for range c.raft.ElectionTicks - 1 {
		m.tick()
		c.network = nil
	}
	expect(t, "the drain has completed too early", isClosed(d.done), false)
	m.tick()
	expect(t, "the drain has completed", isClosed(d.done), true)

	d = m.group.startDrain()
	m.close()
	expect(t, "the drain of a host that is closed has completed", isClosed(d.done), true)
	expect(t, "and one that comes after that", isClosed(m.group.startDrain().done), true)
}

// firstWord returns an outcome without its log index.
func firstWord(s string) string {
	w, _, _ := strings.Cut(s, " ")
	return w
}

// TestDrainOfAStoppedGroup: there is nothing to wait for.
func TestDrainOfAStoppedGroup(t *testing.T) {
	c := newCluster(t, 1).startAll()
	m := c.elect(1)
	m.stalled[PartWriter] = true
	m.propose("x")
	before := m.group.startDrain()
	m.work()
	expect(t, "a drain has completed", isClosed(before.done), false)
	m.group.onShard().fail(errors.New("out of luck"))
	after := m.group.startDrain()
	m.work()
	expect(t, "an earlier drain has completed", isClosed(before.done), true)
	expect(t, "a later one has completed", isClosed(after.done), true)
}

// TestRejectionAfterTheNextLeaderIsKnown: a proposal that is rejected after the next leader is known is forwarded to it
// in the same step.
func TestRejectionAfterTheNextLeaderIsKnown(t *testing.T) {
	c := newCluster(t, 3).startAll()
	old, m := c.elect(1), c.member(3)
	old.group.Transfer(2)
	old.work()
	ask := take[raft.TimeoutNow](c, 2)
	p := m.propose("x")
	m.work()
	for _, l := range take[raft.ForwardProposals](c, 1) {
		c.deliver(l)
	}
	old.work()
	rejection := take[raft.ForwardReply](c, 3)
	c.deliver(ask[0])
	var news []message
	for len(news) == 0 { // until n2 leads, and n3 knows it
		c.member(1).work()
		c.member(2).work()
		if news = take[raft.AppendEntries](c, 3); len(news) > 0 && c.member(2).role() == raft.Leader {
			break
		}
		news = nil
		for _, l := range append(take[raft.RequestVote](c, 1), take[raft.RequestVoteReply](c, 2)...) {
			c.deliver(l)
		}
	}
	c.deliver(news[0])
	c.deliver(rejection[0])
	m.step(PartShard)
	expect(t, "forwards to the new leader", len(take[raft.ForwardProposals](c, 2)), 1)
	expect(t, "the proposal", m.outcome(p), "waits")
}

// TestStoppingMemberDeclinesLeadership: if it took over and then stopped, the others would need an election.
func TestStoppingMemberDeclinesLeadership(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader := c.elect(1)
	c.member(2).group.startDrain()
	c.settle()
	handed := leader.group.Transfer(0)
	c.pass(c.raft.ElectionTicks / 2)
	expect(t, "the transfer has completed", isClosed(handed.Done()), true)
	expect(t, "its error", handed.Err(), nil)
	expect(t, "the leader", leader.group.Status().Leader, 3)
}

// TestDrainWaitsForItsElection: a target that is stopped as a candidate does not leave its voters without a leader.
func TestDrainWaitsForItsElection(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader, target := c.elect(1), c.member(2)
	leader.group.Transfer(2)
	leader.work()
	c.deliver(take[raft.TimeoutNow](c, 2)[0])
	target.step(PartShard)
	d := target.group.startDrain()
	target.step(PartShard)
	expect(t, "the drain has completed before the election", isClosed(d.done), false)
	c.settle()
	expect(t, "the drain has completed", isClosed(d.done), true)
	expect(t, "the target's role", target.role(), raft.Leader)
}
