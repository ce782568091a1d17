package host

import (
	"time"

	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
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

// observeTransfer notifies the server's Meter that a leadership transfer starts a term. Its history would otherwise
// count a rolling restart as a series of leader failures.
func (h *Host) observeTransfer(term raft.Term) {
	if meter, ok := h.config.Meter.(capability.TransferObserver); ok {
		meter.ObserveTransfer(term)
	}
}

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

// leaderTimers are the timers of a leader. Owned by the shard.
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

// measure compares the core's state with that after the previous step. Called by the shard.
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

// Reports to the Tracer. Everything here is called only if there is one.

func (h *Host) hop(g raft.GroupID, step trace.Step, first, last raft.Index) {
	h.config.Tracer.Hop(trace.Hop{Step: step, Group: g, Node: h.config.ID, First: first, Last: last})
}

func (h *Host) hopEntries(g raft.GroupID, step trace.Step, es []raft.Entry) {
	if len(es) > 0 {
		h.hop(g, step, es[0].Index, es[len(es)-1].Index)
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

func (h *Host) hopSaves(step trace.Step, saves []wal.Save) {
	for i := range saves {
		h.hopEntries(saves[i].Group, step, saves[i].Entries)
	}
}

// hopMessage traces a message to a peer, or from it.
func (h *Host) hopMessage(g raft.GroupID, peer raft.NodeID, m raft.Message, entries, reply trace.Step) {
	hop := trace.Hop{Group: g, Node: h.config.ID, Peer: peer}
	switch m := m.(type) {
	case raft.AppendEntries:
		if len(m.Entries) == 0 {
			return
		}
		hop.Step, hop.First, hop.Last = entries, m.Entries[0].Index, m.Entries[len(m.Entries)-1].Index
	case raft.AppendEntriesReply:
		if !m.Success {
			return
		}
		hop.Step, hop.Last = reply, m.MatchIndex
	default:
		return
	}
	h.config.Tracer.Hop(hop)
}

// Track is for the transport of a host with a Tracer. The transport calls it with each packet that will be sent,
// and calls the function that it returns when it starts to send the packet.
func (h *Host) Track(to raft.NodeID, p wire.Packet) (sending func()) {
	switch m := p.Message.(type) {
	case raft.AppendEntries:
		if len(m.Entries) == 0 {
			return nil
		}
		// The entries belong to the core. Only their indexes are reported.
		m.Entries = []raft.Entry{{Index: m.Entries[0].Index}, {Index: m.Entries[len(m.Entries)-1].Index}}
		return func() { h.hopMessage(p.Group, to, m, trace.Sent, trace.Acknowledged) }
	case raft.AppendEntriesReply:
		return func() { h.hopMessage(p.Group, to, m, trace.Sent, trace.Acknowledged) }
	}
	return nil
}

// Observer is notified of events inside a host, synchronously, by the part in which they occur. It must not block or
// call the host. It must not retain its arguments, except for entries, which are immutable.
type Observer interface {
	// Event reports an event of a core. Called by the shard.
	Event(g raft.GroupID, e raft.Event)
	// Saving reports that a batch is about to be written, so a crash may leave it on disk. Called by the writer.
	Saving(batch []wal.Save)
	// Saved reports that the batch is durable, before the cores learn of it. Called by the writer.
	Saved(batch []wal.Save)
}

// Record records the group's core on t, from the shard's next step on. The tape ends at the latest when the group
// stops. A quiescent group wakes once, and can quiesce again while it is recorded.
func (g *Group) Record(t *recording.Tape) { g.wait(recordRequest{t}) }

// recordRequest is a waiter that passes a tape to the core, and completes immediately.
type recordRequest struct{ tape *recording.Tape }

func (t recordRequest) start(g *shardGroup) { g.raft.Record(t.tape) }
func (t recordRequest) tick(*shardGroup)    {}
func (t recordRequest) complete(err error)  { t.tape.End(err) }
func (t recordRequest) isDone() bool        { return true }
