package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// drainApplyMax bounds how long a drain waits for the state machine, whose restore or replay may take minutes.
const drainApplyMax = 500 * time.Millisecond

// drain is a waiter that completes when the group has no pending proposals.
type drain struct {
	future
	ticks    int
	applying time.Duration // how long committed entries have waited for the state machine
}

// start does nothing: the same step calls completeDrains.
func (d *drain) start(*shardGroup) {}

// tick completes the drain at the timeout. Drain does not report that.
func (d *drain) tick(g *shardGroup) {
	if g.applied < g.raft.Status().CommitIndex {
		d.applying += g.host.config.Tick
	}
	d.ticks++
	if d.ticks >= g.raft.ElectionTicks() || d.applying >= drainApplyMax {
		d.complete(nil)
	}
}

// completeDrains completes the drains if no proposal is pending.
func (g *shardGroup) completeDrains() {
	for d := range waitersOf[*drain](g) {
		g.shared.mu.Lock()
		drained := g.shared.pendingBytes == 0
		g.shared.mu.Unlock()
		if drained && g.raft.Status().Role != raft.Candidate {
			d.complete(nil)
		}
	}
}

// declines reports whether m is a leadership transfer to a draining member. The leader then tries another voter.
func (g *shardGroup) declines(m raft.Message) bool {
	if _, ok := m.(raft.TimeoutNow); !ok {
		return false
	}
	g.shared.mu.Lock()
	defer g.shared.mu.Unlock()
	return g.shared.draining
}
