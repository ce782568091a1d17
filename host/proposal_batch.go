package host

import "github.com/balsa-raft/balsa/raft"

// batcher delays commands so that batches get larger.
//
// A small batch costs nearly as much as a large one: an fsync on each member, and the messages between them. So a
// leader follows Nagle's algorithm: while commands are in flight, new ones wait as long as they are fewer than those.
// When the commands in flight are applied, their callers often have the next ones, and all of them go together.
// Followers do the same with the commands that they forward. No command waits beyond the next tick.
type batcher struct {
	forwards []forwarded // from other members; commands that were proposed here wait in Group.held
	commands int         // in them
	bytes    int         // of them
	passed   uint64      // Shard.ticks when something was let through last
}

// forwarded is a message that waits.
type forwarded struct {
	from    raft.NodeID
	message raft.ForwardProposals
}

// gatherBytesMax bounds the delayed commands, with an overhead for each. A batch of this size is worth its own fsync.
const gatherBytesMax = 1 << 20

func (q *batcher) put(from raft.NodeID, m raft.ForwardProposals) {
	q.forwards = append(q.forwards, forwarded{from: from, message: m})
	q.commands += len(m.Commands)
	q.bytes += proposalOverhead // else messages without commands could fill the memory
	for _, c := range m.Commands {
		q.bytes += len(c) + proposalOverhead
	}
}

// isBatching reports whether commands are to wait. Called by the shard.
func (g *Group) isBatching() bool {
	q := &g.batcher
	n := len(g.held) + q.commands
	return q.passed == g.host.shard.ticks && g.heldBytes+q.bytes < gatherBytesMax && n < g.inFlight()
}

// inFlight returns how many commands are on their way to the state machine here: on a leader all, on other members
// those that were proposed here.
func (g *Group) inFlight() int {
	if g.raft.Leader() == g.host.config.ID {
		return g.raft.UnderWay()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.waiting) - len(g.held)
}

// proposeBatch gives the core all commands that wait here, unless they are to wait for more. Called by the shard.
func (g *Group) proposeBatch() {
	q := &g.batcher
	if len(g.held)+len(q.forwards) == 0 {
		q.passed = g.host.shard.ticks
		return
	}
	if g.isBatching() {
		return
	}
	q.passed = g.host.shard.ticks
	g.limitUncommitted()
	for _, f := range q.forwards {
		g.host.shard.deliver(g, f.from, f.message)
	}
	clear(q.forwards)
	q.forwards, q.commands, q.bytes = q.forwards[:0], 0, 0
	g.proposeHeld()
}
