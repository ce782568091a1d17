package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// What a Meter is told. The shard knows the time of its step, so most of that needs no look at the clock.

// now is the shard's time for the other parts. It is zero if there is no Meter, and where a simulator steps the
// parts.
func (h *Host) now() time.Duration {
	if h.clock == nil {
		return 0
	}
	return h.clock()
}

// tookSince tells the Meter, if there is one, how long a part has taken. began is a time that now has returned.
func (h *Host) tookSince(part trace.Part, peer raft.NodeID, began time.Duration) {
	if h.clock != nil {
		h.config.Meter.Took(part, peer, h.clock()-began)
	}
}

// observeTransfer tells the server's Meter that a leadership transfer starts a term. Its history would otherwise count
// a rolling restart as a series of leader failures.
func (h *Host) observeTransfer(term raft.Term) {
	if meter, ok := h.config.Meter.(interface{ ObserveTransfer(raft.Term) }); ok {
		meter.ObserveTransfer(term)
	}
}

// wait is for the log to reach one place: on this member's disk, on a majority, or on a peer.
type wait struct {
	index raft.Index // zero: nothing is waited for
	since time.Duration
}

// begin begins to wait for entries up to last, unless a wait is under way.
func (w *wait) begin(last raft.Index, now time.Duration) {
	if w.index == 0 {
		*w = wait{last, now}
	}
}

// waits are what a leader measures. Owned by the shard.
type waits struct {
	term           raft.Term // of the leadership; zero while there is none
	last           raft.Index
	stored, agreed wait
	acknowledged   []peerWait // in the order of the core's peers
}

type peerWait struct {
	wait
	peer raft.NodeID
}

// measure compares the core's state with that after the previous step. Called by the shard.
func (g *Group) measure(s *raft.Status) {
	w := &g.waits
	if s.Role != raft.Leader {
		w.term = 0
		return
	}
	now := g.host.shard.now
	if w.term != s.Term { // what was waited for in another term may never come
		*w = waits{term: s.Term, last: s.LastIndex}
	}
	appended := s.LastIndex > w.last
	w.last = s.LastIndex
	g.reached(&w.stored, trace.Storing, 0, s.DurableIndex, now)
	g.reached(&w.agreed, trace.Agreeing, 0, s.CommitIndex, now)
	if appended {
		w.stored.begin(s.LastIndex, now)
		w.agreed.begin(s.LastIndex, now)
	}
	for i := range s.Peers {
		p := w.acknowledgedBy(i, s.Peers[i].ID)
		g.reached(&p.wait, trace.Acknowledging, p.peer, s.Peers[i].MatchIndex, now)
		if appended {
			p.begin(s.LastIndex, now)
		}
	}
}

// acknowledgedBy returns the wait for the i-th peer. When the members change, the waits begin anew from the first
// peer that differs.
func (w *waits) acknowledgedBy(i int, peer raft.NodeID) *peerWait {
	if i == len(w.acknowledged) || w.acknowledged[i].peer != peer {
		w.acknowledged = append(w.acknowledged[:i], peerWait{peer: peer})
	}
	return &w.acknowledged[i]
}

// reached ends a wait, and tells the Meter, if the log has come as far as at.
func (g *Group) reached(w *wait, part trace.Part, peer raft.NodeID, at raft.Index, now time.Duration) {
	if w.index > 0 && at >= w.index {
		g.host.config.Meter.Took(part, peer, now-w.since)
		w.index = 0
	}
}

// gathering is the first of the proposals that wait to be given to the core together. Guarded by Group.mu.
type gathering struct {
	first *Proposal // nil: none waits
	since time.Duration
}

// gatherBegins is called, with mu held, with each proposal that begins to wait.
func (g *Group) gatherBegins(p *Proposal) {
	if g.gathering.first == nil {
		g.gathering = gathering{p, g.host.now()}
	}
}

// gatherEnds is called, with mu held, with each proposal that is given to the core, or given up.
func (g *Group) gatherEnds(p *Proposal) {
	if g.gathering.first == p {
		g.gathering.first = nil
		g.host.tookSince(trace.Gathering, 0, g.gathering.since)
	}
}

// measureStall tells the Meter if a leader was not stepped for two heartbeats or more. It is called at each tick,
// before the tick counts.
func (s *Shard) measureStall(now time.Duration) {
	for _, g := range s.groups {
		stall := now - s.ticked
		if g.waits.term > 0 && stall >= 2*time.Duration(g.raft.HeartbeatTicks())*s.tick {
			s.host.config.Meter.Took(trace.Stalling, 0, stall)
			return
		}
	}
}
