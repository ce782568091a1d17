package raft

import "github.com/balsa-raft/balsa/internal/base/flow"

// Congestion control for a peer that catches up: not in the thesis. Entries that are already committed are not urgent,
// and must not fill a link that the quorum's traffic shares. No safety rule depends on this.

// isCatchingUp reports whether the next entry for p was committed without it, and nothing waits for p.
func (r *Raft) isCatchingUp(p *peer) bool {
	if p.nextIndex > r.commitIndex || p.id == r.transfer.to {
		return false
	}
	return r.members.quorum.has(func(id NodeID) bool {
		q := r.peer(id)
		return id == r.config.ID || r.isActive(q) && q.nextIndex > r.commitIndex
	})
}

// window returns the congestion window of a peer that catches up.
func (p *peer) window() *flow.Window {
	if p.catchUp == nil {
		p.catchUp = new(flow.Window)
	}
	return p.catchUp
}

// maySendEntries reports whether p's windows have space.
func (r *Raft) maySendEntries(p *peer) bool {
	if p.inflightBytes >= r.config.InflightBytesMax {
		return false
	}
	// Twice the quorum's bytes in flight are added, or a peer on a busy link could fall further and further behind.
	//mutant:true 1 catch-up-without-a-window
	return !r.isCatchingUp(p) || p.window().InFlight() < p.window().Size()+2*r.proposals.uncommitted
}

// appendBytesMax bounds the entries of the next request to p.
func (r *Raft) appendBytesMax(p *peer) uint64 {
	if r.isCatchingUp(p) {
		return min(r.config.AppendBytesMax, p.window().ChunkBytes())
	}
	return r.config.AppendBytesMax
}

// sendFirstOf sends one request of entries that were read from disk, and keeps the rest. A read for each small request
// would be too slow to catch up with a busy log.
func (r *Raft) sendFirstOf(p *peer, es []Entry) {
	n := len(es)
	if r.isCatchingUp(p) {
		n = 0
		for bytes := uint64(0); n < len(es) && bytes < p.window().ChunkBytes(); n++ {
			bytes += es[n].Size()
		}
	}
	p.loaded = nil
	if n < len(es) {
		p.loaded = es[n:]
	}
	r.sendAppendEntries(p, es[:n:n])
}

// sentCatchUp records the committed entries that p was just sent. Unless they are few, an empty request follows them.
// Its response does not wait for the peer's disk, so a slow disk is not mistaken for a full link.
func (r *Raft) sentCatchUp(p *peer, bytes uint64) {
	p.window().Sent(uint64(p.nextIndex-1), bytes, flow.Time(r.lease.now))
	if bytes >= flow.ChunkMin/2 {
		//mutant:skip catch-up-waits-for-the-disk
		r.sendAppendEntries(p, nil)
	}
}

// deliveredCatchUp records what p has received, durable or not.
func (r *Raft) deliveredCatchUp(p *peer, m AppendEntriesReply) {
	if p.catchUp != nil {
		p.catchUp.Delivered(uint64(max(m.PrevLogIndex, m.MatchIndex)), flow.Time(r.lease.now))
	}
}
