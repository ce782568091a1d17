package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// drainApplyMax bounds how long a drain waits for the state machine, whose restore or replay may take minutes.
const drainApplyMax = 500 * time.Millisecond

// drain is a wait until all proposals of a group have ended.
type drain struct {
	ending
	ticks    int
	applying time.Duration // how long committed entries have waited for the state machine
}

// Drain rejects new proposals, and waits for the pending ones to complete: at most an election timeout, and for the
// state machine at most drainApplyMax. Unless it times out, closing the host afterwards leaves no caller with an
// avoidable unknown outcome.
//
// From now on the member declines leadership transfers. If it is a candidate already, Drain also waits for the
// election: if it stopped after the others had voted, they would have no leader for an election timeout.
func (g *Group) Drain() { <-g.beginDrain().done }

func (g *Group) beginDrain() *drain {
	g.mu.Lock()
	g.draining = true
	g.mu.Unlock()
	d := &drain{ending: newEnding()}
	g.wait(d)
	return d
}

// begin does nothing: the same step calls followDrains.
func (d *drain) begin(*Group) {}

// tick ends the wait at the timeout. Drain does not report that.
func (d *drain) tick(g *Group) {
	if g.applied < g.raft.Status().CommitIndex {
		d.applying += g.host.config.Tick
	}
	if d.ticks++; d.ticks >= g.raft.ElectionTicks() || d.applying >= drainApplyMax {
		d.end(nil)
	}
}

// followDrains ends the drains if all proposals have ended. Called by the shard.
func (g *Group) followDrains() {
	for d := range waitersOf[*drain](g) {
		g.mu.Lock()
		drained := g.pendingBytes == 0
		g.mu.Unlock()
		if drained && g.raft.Status().Role != raft.Candidate {
			d.end(nil)
		}
	}
}

// declines reports whether m asks a member that is stopping to take over. The leader then tries another voter.
func (g *Group) declines(m raft.Message) bool {
	if _, ok := m.(raft.TimeoutNow); !ok {
		return false
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.draining
}
