package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// indexTimer times how long the log takes to reach an index: on this member's disk, on a quorum, or on a peer.
type indexTimer struct {
	index raft.Index // zero: the timer is not running
	since time.Duration
}

// start starts timing the entries up to last, unless the timer is running.
func (w *indexTimer) start(last raft.Index, now time.Duration) {
	if w.index == 0 {
		*w = indexTimer{last, now}
	}
}

// leaderTimers are the timers of a leader.
type leaderTimers struct {
	term              raft.Term // the term in which this member leads; zero if it does not
	last              raft.Index
	stored, committed indexTimer
	acknowledged      []peerTimer // in the order of the core's peers
}

type peerTimer struct {
	indexTimer
	peer raft.NodeID
}

// measure compares the core's state with that after the previous step.
func (g *shardGroup) measure(s *raft.Status) {
	w := &g.timers
	if s.Role != raft.Leader {
		w.term = 0
		return
	}
	now := g.shard.now
	if w.term != s.Term { // the indexes of another term's timers may never be reached
		*w = leaderTimers{term: s.Term, last: s.LastIndex}
	}
	appended := s.LastIndex > w.last
	w.last = s.LastIndex
	g.reached(&w.stored, trace.Storing, 0, s.DurableIndex, now)
	g.reached(&w.committed, trace.Agreeing, 0, s.CommitIndex, now)
	if appended {
		w.stored.start(s.LastIndex, now)
		w.committed.start(s.LastIndex, now)
	}
	for i := range s.Peers {
		p := w.acknowledgedBy(i, s.Peers[i].ID)
		g.reached(&p.indexTimer, trace.Acknowledging, p.peer, s.Peers[i].MatchIndex, now)
		if appended {
			p.start(s.LastIndex, now)
		}
	}
}

// acknowledgedBy returns the timer of the i-th peer. After a membership change, the timers are reset from the first
// peer that differs.
func (w *leaderTimers) acknowledgedBy(i int, peer raft.NodeID) *peerTimer {
	if i == len(w.acknowledged) || w.acknowledged[i].peer != peer {
		w.acknowledged = append(w.acknowledged[:i], peerTimer{peer: peer})
	}
	return &w.acknowledged[i]
}

// reached stops a timer and reports it to the Meter, if index at has reached the timer's index.
func (g *shardGroup) reached(w *indexTimer, part trace.Part, peer raft.NodeID, at raft.Index, now time.Duration) {
	if w.index > 0 && at >= w.index {
		g.host.config.Meter.Took(part, peer, now-w.since)
		w.index = 0
	}
}

// measureStall notifies the Meter if a leader was not stepped for two heartbeats or more. It is called at each tick,
// before the tick counts.
func (s *Shard) measureStall(now time.Duration) {
	for _, g := range s.groups {
		stall := now - s.ticked
		if g.timers.term > 0 && stall >= 2*time.Duration(g.raft.HeartbeatTicks())*s.tick {
			s.host.config.Meter.Took(trace.Stalling, 0, stall)
			return
		}
	}
}

// hopEffects traces the newly committed entries, and those that the core has released to be saved and sent.
func (g *shardGroup) hopEffects(e *raft.Effects) {
	if commit := g.raft.Status().CommitIndex; commit > g.tracedCommit {
		g.host.hop(g.id, trace.Committed, g.tracedCommit+1, commit)
		g.tracedCommit = commit
	}
	if e.Save != nil {
		g.host.hopEntries(g.id, trace.HandedOut, e.Save.Entries)
	}
}
