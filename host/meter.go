package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/recording"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// Reports to the Meter. The shard knows the time of its step, so most of that needs no clock read.

// now is the shard's time for the other parts. It is zero if there is no Meter, and where a simulator steps the
// parts.
func (h *Host) now() time.Duration {
	if h.clock == nil {
		return 0
	}
	return h.clock()
}

// tookSince reports to the Meter, if there is one, how long a part has taken. began is a time that now has returned.
func (h *Host) tookSince(part trace.Part, peer raft.NodeID, began time.Duration) {
	if h.clock != nil {
		h.config.Meter.Took(part, peer, h.clock()-began)
	}
}

// observeTransfer notifies the server's Meter that a leadership transfer starts a term. Its history would otherwise
// count a rolling restart as a series of leader failures.
func (h *Host) observeTransfer(term raft.Term) {
	if meter, ok := h.config.Meter.(interface{ ObserveTransfer(raft.Term) }); ok {
		meter.ObserveTransfer(term)
	}
}

// wait is for the log to reach an index: on this member's disk, on a quorum, or on a peer.
type wait struct {
	index raft.Index // zero: nothing is waited for
	since time.Duration
}

// begin starts waiting for entries up to last, unless a wait is in progress.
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
func (g *shardSide) measure(s *raft.Status) {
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

// acknowledgedBy returns the wait for the i-th peer. When the members change, the waits restart from the first
// peer that differs.
func (w *waits) acknowledgedBy(i int, peer raft.NodeID) *peerWait {
	if i == len(w.acknowledged) || w.acknowledged[i].peer != peer {
		w.acknowledged = append(w.acknowledged[:i], peerWait{peer: peer})
	}
	return &w.acknowledged[i]
}

// reached ends a wait, and notifies the Meter, if the log has reached index at.
func (g *shardSide) reached(w *wait, part trace.Part, peer raft.NodeID, at raft.Index, now time.Duration) {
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

// gatherBegins is called, with mu held, with each proposal that starts to wait.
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

// measureStall notifies the Meter if a leader was not stepped for two heartbeats or more. It is called at each tick,
// before the tick counts.
func (s *Shard) measureStall(now time.Duration) {
	for _, g := range s.groups {
		stall := now - s.ticked
		if g.onShard.waits.term > 0 && stall >= 2*time.Duration(g.onShard.raft.HeartbeatTicks())*s.tick {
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

// hopEffects traces entries that are committed, and those that are handed out: what is to be saved is also
// what is to be sent.
func (g *shardSide) hopEffects(e *raft.Effects) {
	if commit := g.raft.Status().CommitIndex; commit > g.told {
		g.host.hop(g.id, trace.Committed, g.told+1, commit)
		g.told = commit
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

// Observer is notified of what happens inside a host, at the moment that it happens, by the part that does it. It must
// not block or call the host. It keeps nothing that it is given after the call, except entries, which never
// change.
type Observer interface {
	// Event reports what has happened inside a core. Called by the shard.
	Event(g raft.GroupID, e raft.Event)
	// Saving says that a batch is about to be written: from now on a crash may leave it on disk. Called by the writer.
	Saving(batch []wal.Save)
	// Saved says that the batch is durable; the cores do not know it yet. Called by the writer.
	Saved(batch []wal.Save)
}

// Record has the group's core recorded on t, from the shard's next step on. The tape ends when the group stops, at the
// latest. A quiescent group wakes once, and can quiesce again while it is recorded.
func (g *Group) Record(t *recording.Tape) { g.wait(taping{t}) }

// taping is a waiter that brings a tape to the core, and then waits for nothing.
type taping struct{ tape *recording.Tape }

func (t taping) begin(g *Group) { g.onShard.raft.Record(t.tape) }
func (t taping) tick(*Group)    {}
func (t taping) end(err error)  { t.tape.End(err) }
func (t taping) ended() bool    { return true }
