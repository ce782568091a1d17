package host

import "github.com/balsa-raft/balsa/raft"

// gather is where commands wait, so that more of them go into one batch.
//
// A batch of few commands costs nearly as much as one of many: a sync on each member, and the messages between
// them. So a leader follows Nagle's rule: while commands are under way, new ones wait as long as they are fewer
// than those. When the commands under way are applied here, their callers often have the next ones, and all of
// them go together. Other members do the same with the commands that they forward. No command waits longer than
// until the next tick.
type gather struct {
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

// gatherBytesMax bounds what is gathered, with an overhead for each command. A batch of this size is worth its own
// sync.
const gatherBytesMax = 1 << 20

func (q *gather) put(from raft.NodeID, m raft.ForwardProposals) {
	q.forwards = append(q.forwards, forwarded{from: from, message: m})
	q.commands += len(m.Commands)
	q.bytes += proposalOverhead // else messages without commands could fill the memory
	for _, c := range m.Commands {
		q.bytes += len(c) + proposalOverhead
	}
}

// gathers reports whether commands are to wait. Called by the shard.
func (g *Group) gathers() bool {
	q := &g.gather
	fewer := len(g.held)+q.commands < g.underWay()
	return fewer && g.heldBytes+q.bytes < gatherBytesMax && q.passed == g.host.shard.ticks
}

// underWay returns how many commands are on their way to the state machine here: on a leader all, on other members
// those that were proposed here.
func (g *Group) underWay() int {
	if g.raft.Leader() == g.host.config.ID {
		return g.raft.UnderWay()
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.waiting) - len(g.held)
}

// proposeGathered gives the core all commands that wait here, unless they are to wait for more. Called by the shard.
func (g *Group) proposeGathered() {
	q := &g.gather
	if g.gathers() {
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
