package writepath

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// Call is a write as its caller saw it.
type Call struct {
	Start, End time.Duration
	Index      raft.Index
}

// Leg is a segment of the write path, named after the step that ends it.
type Leg int

// The legs, in order. Those of the leader's disk and those of a follower start at the same moment.
const (
	LegTaken Leg = iota
	LegStepped
	LegHandedOut

	LegWriteStarted // the leader's disk
	LegWritten
	LegSynced
	LegMatched

	LegSent // a follower
	LegReceived
	LegFollowerHandedOut
	LegFollowerWriteStarted
	LegFollowerWritten
	LegFollowerSynced
	LegAcknowledged
	LegHeard

	LegCommitted
	LegApplying
	LegApplied
	LegAnswered

	LegCount
)

// Way is the latency breakdown of one write: the duration of each leg.
type Way struct {
	Call
	Legs [LegCount]time.Duration
	// Disk reports that the leader's disk, not a follower's acknowledgement, completed the write's quorum.
	Disk bool
}

// Waited reports whether the leg was on the write's critical path.
func (w *Way) Waited(l Leg) bool {
	switch {
	case l >= LegWriteStarted && l <= LegMatched:
		return w.Disk
	case l >= LegSent && l <= LegHeard:
		return !w.Disk
	}
	return true
}

// Ways computes the latency breakdown of calls made on the leader. A way's follower is the last one needed for the
// quorum. Calls with missing hops are omitted.
func Ways(leader raft.NodeID, voters int, hops []trace.Hop, calls []Call) (ways []Way) {
	spans := spansOf(hops)
	for _, call := range calls {
		if w, ok := spans.way(leader, voters/2+1, call); ok {
			ways = append(ways, w)
		}
	}
	return ways
}

// location identifies a step on one member, and for one peer.
type location struct {
	step       trace.Step
	node, peer raft.NodeID
}

// span is a range of entries that reached a location together.
type span struct {
	first, last raft.Index
	at          time.Duration
}

// spans holds the disjoint, ascending spans of each location. If an entry reached a location twice, as with a
// retransmission, the first time counts.
type spans map[location][]span

func spansOf(hops []trace.Hop) spans {
	hops = slices.Clone(hops)
	slices.SortStableFunc(hops, func(a, b trace.Hop) int { return cmp.Compare(a.At, b.At) })
	all := spans{}
	last := map[location]time.Duration{} // the latest time of each step without log indexes
	for _, h := range hops {
		switch {
		case h.Last == 0:
			last[location{h.Step, h.Node, 0}] = h.At
			continue
		case h.Step == trace.HandedOut:
			all.add(location{trace.Taken, h.Node, 0}, h, last[location{trace.Taken, h.Node, 0}])
			all.add(location{trace.Stepped, h.Node, 0}, h, last[location{trace.Stepped, h.Node, 0}])
		case h.Step == trace.Synced:
			all.add(location{trace.Written, h.Node, 0}, h, last[location{trace.Written, h.Node, 0}])
		}
		all.add(location{h.Step, h.Node, h.Peer}, h, h.At)
	}
	return all
}

func (s spans) add(p location, h trace.Hop, at time.Duration) {
	known := raft.Index(0)
	if n := len(s[p]); n > 0 {
		known = s[p][n-1].last
	}
	if h.Last > known {
		s[p] = append(s[p], span{max(h.First, known+1), h.Last, at})
	}
}

// at returns when entry i reached the location.
func (s spans) at(step trace.Step, node, peer raft.NodeID, i raft.Index) (at time.Duration, ok bool) {
	all := s[location{step, node, peer}]
	n, _ := slices.BinarySearchFunc(all, i, func(s span, i raft.Index) int { return cmp.Compare(s.last, i) })
	if n == len(all) || all[n].first > i {
		return 0, false
	}
	return all[n].at, true
}

// branch is a replica of an entry, and when the leader knew it to be durable. node is zero for the leader's disk.
type branch struct {
	node raft.NodeID
	end  time.Duration
}

func (s spans) way(leader raft.NodeID, majority int, call Call) (w Way, ok bool) {
	branches := s.branches(leader, call.Index)
	if len(branches) < majority || majority < 2 {
		return w, false
	}
	quorum := branches[:majority]
	follower := quorum[majority-1]
	w = Way{Call: call, Disk: follower.node == 0}
	if w.Disk {
		follower = quorum[majority-2]
	}
	f, at := follower.node, walk{spans: s, index: call.Index, ok: true}

	at.now = call.Start
	w.Legs[LegTaken] = at.next(trace.Taken, leader, 0)
	w.Legs[LegStepped] = at.next(trace.Stepped, leader, 0)
	w.Legs[LegHandedOut] = at.next(trace.HandedOut, leader, 0)
	fork := at.now

	w.Legs[LegWriteStarted] = at.next(trace.Begun, leader, 0)
	w.Legs[LegWritten] = at.next(trace.Written, leader, 0)
	w.Legs[LegSynced] = at.next(trace.Synced, leader, 0)
	w.Legs[LegMatched] = at.next(trace.Matched, leader, 0)

	at.now = fork
	w.Legs[LegSent] = at.next(trace.Sent, leader, f)
	w.Legs[LegReceived] = at.next(trace.Received, f, leader)
	w.Legs[LegFollowerHandedOut] = at.next(trace.HandedOut, f, 0)
	w.Legs[LegFollowerWriteStarted] = at.next(trace.Begun, f, 0)
	w.Legs[LegFollowerWritten] = at.next(trace.Written, f, 0)
	w.Legs[LegFollowerSynced] = at.next(trace.Synced, f, 0)
	w.Legs[LegAcknowledged] = at.next(trace.Acknowledged, f, leader)
	w.Legs[LegHeard] = at.next(trace.Heard, leader, f)

	at.now = quorum[majority-1].end
	w.Legs[LegCommitted] = at.next(trace.Committed, leader, 0)
	w.Legs[LegApplying] = at.next(trace.Applying, leader, 0)
	w.Legs[LegApplied] = at.next(trace.Applied, leader, 0)
	w.Legs[LegAnswered] = call.End - at.now
	return w, at.ok
}

// branches returns the replicas of entry i, in the order in which the leader learned of them.
func (s spans) branches(leader raft.NodeID, i raft.Index) (all []branch) {
	if end, ok := s.at(trace.Matched, leader, 0, i); ok {
		all = append(all, branch{0, end})
	}
	for p := range s {
		if p.step == trace.Heard && p.node == leader {
			if end, ok := s.at(trace.Heard, leader, p.peer, i); ok {
				all = append(all, branch{p.peer, end})
			}
		}
	}
	slices.SortFunc(all, func(a, b branch) int {
		return cmp.Or(cmp.Compare(a.end, b.end), cmp.Compare(a.node, b.node))
	})
	return all
}

// walk follows one entry along the write path.
type walk struct {
	spans spans
	index raft.Index
	now   time.Duration
	ok    bool // all steps were found
}

// next advances to a step, and returns the time since the previous one.
func (w *walk) next(step trace.Step, node, peer raft.NodeID) (took time.Duration) {
	at, ok := w.spans.at(step, node, peer, w.index)
	w.ok = w.ok && ok
	took, w.now = at-w.now, at
	return took
}
