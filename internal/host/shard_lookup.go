package host

import (
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/raft"
)

// The applier owns the session table, so it runs the lookups of lost responses (applier_lookup.go). The shard gives it
// the other members' messages, and a clock.

// lookupStatus is what the shard and the applier share of a group's lookups.
type lookupStatus struct {
	isActive      atomic.Bool  // the applier needs rounds
	isRoundQueued atomic.Bool  // a blocked applier must not find so many rounds that it gives up at once
	queuedBytes   atomic.Int64 // of the messages in the applier's queue
}

// lookupQueueBytesMax bounds the messages that wait for a group's applier. Further ones are dropped, and sent again.
const lookupQueueBytesMax = 1 << 20

// lookupMessage is a message in the applier's queue.
type lookupMessage struct {
	session.Message
	from  raft.NodeID
	bytes int64
}

// tickLookups starts a round of the lookups if one is due. A member without a leader may be cut off, and must not
// conclude from the others' silence that a response is lost.
func (g *shardGroup) tickLookups() {
	status := &g.shared.lookups
	if !status.isActive.Load() || g.raft.Leader() == 0 || g.shard.ticks < g.nextLookupRound {
		return
	}
	g.nextLookupRound = g.shard.ticks + uint64(g.raft.ElectionTicks()/2)
	if status.isRoundQueued.CompareAndSwap(false, true) {
		g.host.applier.put(applyWork{group: g.shared, lookupRound: true})
	}
}

// receiveLookup passes a query or a reply to the applier.
func (g *shardGroup) receiveLookup(from raft.NodeID, m raft.Digests) {
	_, isMember := g.shared.configuration.Load().Member(from)
	if !isMember || g.reverts.IsForkedFrom(from) { // another history has other responses at the same indexes
		return
	}
	status := &g.shared.lookups
	decoded, ok := session.DecodeMessage(m.Report)
	if !ok || status.queuedBytes.Load() >= lookupQueueBytesMax {
		return
	}
	queued := &lookupMessage{Message: decoded, from: from, bytes: int64(messageBytes(m))}
	status.queuedBytes.Add(queued.bytes)
	g.host.applier.put(applyWork{group: g.shared, lookup: queued})
}
