package host

import (
	"testing"

	"github.com/balsa-raft/balsa/raft"
)

// TestReadsOfALaggingMember: n3 has served entry 3 and restarted, and entry 4 is acknowledged. It learns the read index
// while its log, its disk or its state machine is behind. No earlier read may let a later one complete.
func TestReadsOfALaggingMember(t *testing.T) {
	for _, stalled := range []Part{PartApplier, PartWriter, PartRest} {
		c := newCluster(t, 3).startAll()
		leader, m := c.elect(1), c.member(3)
		c.fill(leader, 0, 2)
		m.kill()
		m.start()
		m.stalled[stalled] = true
		ofAnIndex := m.readAt(AtLeast(1))
		c.pass(3)
		expect(t, "a read of entry 1 is done", isClosed(ofAnIndex.Done()), stalled != PartApplier)
		if stalled == PartRest { // only the log lags
			c.without(m, func() { c.fill(leader, 2, 1) })
		} else {
			c.fill(leader, 2, 1)
		}
		var reads []*Read
		for _, level := range []Level{Monotonic, Monotonic, AtMostOld(testTick), Linearizable, Monotonic, AtLeast(4)} {
			r := m.readAt(level)
			m.exchangeReadIndex(leader)
			expect(t, stalled.String()+" stalled: "+level.String(), result(r), "waits")
			expect(t, "it has caught up", m.group.Behind() == nil, false)
			reads = append(reads, r)
		}
		indexOnly := m.readAt(Level{kind: readIndexOnly})
		m.exchangeReadIndex(leader)
		expect(t, "the read index", result(indexOnly), "as of 4")
		m.stalled[stalled] = false
		c.pass(10)
		for _, r := range reads {
			expect(t, "in the end", result(r), "as of 4")
		}
	}
}

// exchangeReadIndex delivers only a follower's ReadIndex requests, and their responses.
func (m *member) exchangeReadIndex(leader *member) {
	m.work()
	for _, request := range take[raft.ReadIndex](m.c, leader.id) {
		m.c.deliver(request)
	}
	leader.work()
	for _, response := range take[raft.ReadIndexReply](m.c, m.id) {
		m.c.deliver(response)
	}
	m.work()
}

// TestStalenessCountsFromTheRequest: a read proves nothing about the time that it has taken.
func TestStalenessCountsFromTheRequest(t *testing.T) {
	c := newCluster(t, 3).startAll()
	leader, m := c.elect(1), c.member(3)
	m.stalled[PartApplier] = true
	c.fill(leader, 0, 1)
	slow := m.read()
	c.pass(10)
	m.read() // its request stays in flight
	m.work()
	m.stalled[PartApplier] = false
	m.work()
	expect(t, "the slow read", result(slow), "as of 2")
	recent, old := m.readAt(AtMostOld(5*testTick)), m.readAt(AtMostOld(15*testTick))
	m.work()
	expect(t, "a bound after its start", result(recent), "waits")
	expect(t, "a bound before its start", result(old), "as of 2")
}

// TestSuspendPrecedesQueuedReads: the step that notices a suspend also has the reads that arrived during it.
func TestSuspendPrecedesQueuedReads(t *testing.T) {
	c := newCluster(t, 3).startAll()
	m := c.elect(1)
	m.read()
	c.pass(1)
	r := m.readAt(AtMostOld(10 * testTick))
	m.host.shardState().noteSuspend()
	m.work()
	expect(t, "the read", result(r), "waits")
}
