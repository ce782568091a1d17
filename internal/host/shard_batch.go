package host

import "github.com/balsa-raft/balsa/raft"

// batcher delays commands so that batches get larger.
//
// A small batch costs nearly as much as a large one: an fsync on each member, and the messages between them. So a
// leader follows Nagle's algorithm: new commands wait as long as there are fewer of them than commands in flight. When
// those are applied, their callers often propose the next ones, and all go into one batch. Followers do the same with
// the commands that they forward. No command waits beyond the next tick. On a long link a fraction of the commands in
// flight is enough: see pipelineDepth.
type batcher struct {
	forwards  []forwarded // from other members; local proposals wait in shardGroup.held
	commands  int         // number of commands in forwards
	bytes     int         // size of forwards
	flushedAt uint64      // Shard.ticks at the last flush
}

// forwarded is a delayed message with forwarded proposals.
type forwarded struct {
	from    raft.NodeID
	message raft.ForwardProposals
}

// batchBytesMax bounds the delayed commands, with an overhead for each. A batch of this size is worth its own fsync.
const batchBytesMax = 1 << 20

func (q *batcher) put(from raft.NodeID, m raft.ForwardProposals) {
	q.forwards = append(q.forwards, forwarded{from: from, message: m})
	q.commands += len(m.Commands)
	q.bytes += proposalOverhead // or messages without commands could exhaust the memory
	for _, c := range m.Commands {
		q.bytes += len(c) + proposalOverhead
	}
}

// isBatching reports whether new commands must wait.
func (g *shardGroup) isBatching() bool {
	q := &g.batcher
	n := len(g.held) + q.commands
	if q.flushedAt != g.shard.ticks || g.heldBytes+q.bytes >= batchBytesMax {
		return false
	}
	inFlight := g.inFlight()
	//mutant:true 2 commands-wait-for-a-tick-on-long-links
	return n < inFlight && n*g.pipelineDepth() < inFlight
}

// inFlight returns the number of commands that are submitted but not applied: all of them on a leader, and the local
// proposals on other members.
func (g *shardGroup) inFlight() int {
	if g.raft.Leader() == g.host.config.ID {
		if len(g.batcher.forwards) > 0 && g.health != nil && g.health.Trails() {
			// Otherwise the clients of healthy members would wait for this one's disk and state machine.
			s := g.raft.Status()
			return int(s.LastIndex - s.CommitIndex)
		}
		return g.raft.UnderWay()
	}
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return len(g.shared.waiting) - len(g.held)
}

// proposeBatch submits all queued commands to the core, unless they must wait for more.
func (g *shardGroup) proposeBatch() {
	q := &g.batcher
	if len(g.held)+len(q.forwards) == 0 {
		q.flushedAt = g.shard.ticks
		return
	}
	if g.isBatching() {
		return
	}
	q.flushedAt = g.shard.ticks
	g.limitUncommitted()
	for _, f := range q.forwards {
		g.shard.deliver(g, f.from, f.message)
	}
	clear(q.forwards)
	q.forwards, q.commands, q.bytes = q.forwards[:0], 0, 0
	g.proposeHeld()
}
