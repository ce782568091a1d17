package host

import (
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wire"
)

// probe is what the sender knows about a member that is waiting for an outgoing snapshot. It is forgotten when a stream
// ends, because the member may have been restarted with another binary or store.
type probe struct {
	group  *Group
	peer   raft.NodeID
	least  raft.Index    // see begin
	wanted time.Duration // when begin was last called
	resend time.Duration // from then on it is sent again

	answered, accepts bool
}

func (s *Sender) probeOf(g *Group, peer raft.NodeID) *probe {
	if i := slices.IndexFunc(s.probes, func(p *probe) bool { return p.group == g && p.peer == peer }); i >= 0 {
		return s.probes[i]
	}
	return nil
}

// acceptsCheckpoint reports whether a member can restore this member's checkpoints. It fails with errNoOffer until the
// member has responded.
func (s *Sender) acceptsCheckpoint(st *stream, least raft.Index, now time.Duration) (bool, error) {
	g := st.group
	if g.files == nil {
		return false, nil
	}
	p := s.probeOf(g, st.peer)
	if p == nil {
		p = &probe{group: g, peer: st.peer}
		s.probes = append(s.probes, p)
	}
	if p.least, p.wanted = least, now; p.answered {
		return p.accepts, nil
	}
	if now >= p.resend && s.host.Err() == nil && g.Err() == nil {
		p.resend = now + streamRetry
		s.host.transport.Send(st.peer, wire.Packet{Group: g.id, Message: raft.InstallSnapshot{
			Term: st.term, LeaderID: st.leader, LastIncludedIndex: checkpoint.ProbeIndex, LastIncludedTerm: st.term,
		}})
	}
	return false, errNoOffer
}

// probed handles the response to a probe.
func (s *Sender) probed(g *Group, peer raft.NodeID, format uint64, now time.Duration) {
	if p := s.probeOf(g, peer); p != nil && !p.answered {
		p.answered, p.accepts = true, format == g.files.CheckpointFormat()
		s.resume(p, now)
	}
}

// resume goes on with the transfer that a probe has waited for, unless the member has caught up meanwhile: a delayed
// rejection would cost a copy of the whole store. A member that has the log and lacks the state asks again.
func (s *Sender) resume(p *probe, now time.Duration) {
	caughtUp := func(o raft.PeerStatus) bool { return o.ID == p.peer && o.MatchIndex >= p.least }
	if !slices.ContainsFunc(p.group.Status().Peers, caughtUp) {
		s.begin(p.group, p.peer, p.least, now)
	}
}

// requestCheckpoint asks the applier for a checkpoint, unless a request is in flight.
func (s *Sender) requestCheckpoint(g *Group, least raft.Index) {
	if !g.checkpointing {
		g.checkpointing = true
		s.host.applier.put(applyWork{group: g, checkpoint: &checkpointWork{least: least}})
	}
}

// checkpointed handles the result of requestCheckpoint. After an error the waiting members get a full snapshot.
func (s *Sender) checkpointed(g *Group, w *checkpointWork, now time.Duration) {
	g.checkpointing = false
	switch {
	case w.source != nil:
		s.offers = append(s.offers, &outgoing{group: g, meta: w.meta, source: w.source, wanted: now})
	case w.err == nil:
		return
	case !errors.Is(w.err, errKeepsSnapshots):
		s.host.logger.Warn("failed to take checkpoint; sending a full snapshot instead",
			"group", uint64(g.id), "error", w.err)
	}
	for _, p := range slices.Clone(s.probes) {
		if p.group == g && p.accepts {
			p.accepts = w.err == nil
			s.resume(p, now)
		}
	}
}

// checkpointFile is the streamFile of a checkpoint. The checkpoint outlives the stream.
type checkpointFile struct {
	*checkpoint.Source
	meta snapshot.Meta
}

func (f checkpointFile) Meta() snapshot.Meta { return f.meta }
func (f checkpointFile) Close() error        { return nil }

// answeredCheckpoint is answered for the stream of a checkpoint.
func (s *Sender) answeredCheckpoint(st *stream, offset uint64, now time.Duration) {
	switch {
	case offset > st.there:
		st.there, st.sent, st.moved = offset, max(st.sent, offset), now
	case offset < st.there:
		// The member was restarted, or has rejected a file. Without the pause it would reject it again at full speed.
		s.verifyInFlight(st)
		st.there, st.sent, st.paused = offset, offset, now+streamRetry
	case offset >= st.resent:
		// A chunk was lost. Retransmissions cause duplicate responses too, so those are ignored as in TCP's NewReno.
		// Otherwise each would cause the next, and waste half of the bandwidth from then on.
		st.retransmit()
	}
}

// verifyInFlight verifies the files that a member may have rejected. If one is corrupt, the checkpoint is removed.
func (s *Sender) verifyInFlight(st *stream) {
	if err := st.offer.source.VerifyRange(int64(st.there), int64(st.sent)); err != nil {
		s.host.logger.Error("failed to verify outgoing checkpoint", "group", uint64(st.group.id), "error", err)
		s.removeOutgoing(st.offer)
	}
}

// checkCheckpoints closes the checkpoints that their state machines cannot keep any longer.
func (s *Sender) checkCheckpoints(now time.Duration) {
	for _, o := range slices.Clone(s.offers) {
		if o.source == nil || now-o.checked < paceInterval {
			continue
		}
		o.checked = now
		if err := o.source.Err(); err != nil {
			s.host.logger.Warn("discarded outgoing checkpoint", "group", uint64(o.group.id), "error", err)
			s.removeOutgoing(o)
		}
	}
}
