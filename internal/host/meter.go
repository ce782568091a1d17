package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// Latency reports to the Meter. The shard knows the time of its step, so most of them need no clock read.

// now is the shard's time for the other parts. It is zero if there is no Meter, and where a simulator steps the
// parts.
func (h *Host) now() time.Duration {
	if h.clock == nil {
		return 0
	}
	return h.clock()
}

// tookSince reports to the Meter, if there is one, the time elapsed since start, which is a result of now.
func (h *Host) tookSince(part trace.Part, peer raft.NodeID, start time.Duration) {
	if h.clock != nil {
		h.config.Meter.Took(part, peer, h.clock()-start)
	}
}

// observeTransfer reports that a leadership transfer starts a term. The doctor would otherwise count a rolling restart
// as a series of leader failures.
func (h *Host) observeTransfer(term raft.Term) {
	if notify := h.config.OnTransfer; notify != nil {
		notify(term)
	}
}

// queueTimer times how long the oldest queued proposal waits before it is submitted to the core. Guarded by Group.mu.
type queueTimer struct {
	first *Proposal // nil: the timer is not running
	since time.Duration
}

// startQueueTimer is called, with mu held, for each new proposal.
func (g *Group) startQueueTimer(p *Proposal) {
	if g.queueTimer.first == nil {
		g.queueTimer = queueTimer{p, g.host.now()}
	}
}

// stopQueueTimer is called, with mu held, for each proposal that is submitted to the core or finished.
func (g *Group) stopQueueTimer(p *Proposal) {
	if g.queueTimer.first == p {
		g.queueTimer.first = nil
		g.host.tookSince(trace.Gathering, 0, g.queueTimer.since)
	}
}
