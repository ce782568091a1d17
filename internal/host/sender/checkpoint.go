package sender

import (
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// Checkpoint is the result of Replica.TakeCheckpoint.
type Checkpoint struct {
	Meta   snapshot.Meta
	Source *checkpoint.Source // nil without an error: no checkpoint is possible yet
	Err    error
}

// ErrNeedsFullSnapshots is the Checkpoint.Err of a state machine that has no checkpoints at present.
var ErrNeedsFullSnapshots = errors.New("the state machine needs full snapshots")

// probe asks a member that waits for an outgoing snapshot whether it accepts checkpoints. It is dropped when a stream
// ends, because the member may have been restarted with another binary or store.
type probe struct {
	group       *Group
	peer        raft.NodeID
	minIndex    raft.Index    // see startStream
	requestedAt time.Duration // when startStream was last called
	resend      time.Duration // when to resend the probe

	responded, accepts, decompresses bool
}

func (s *Sender) probeOf(g *Group, peer raft.NodeID) *probe {
	if i := slices.IndexFunc(s.probes, func(p *probe) bool { return p.group == g && p.peer == peer }); i >= 0 {
		return s.probes[i]
	}
	return nil
}

// acceptsCheckpoint reports whether a member can restore this member's checkpoints. It fails with errNoOutgoing until
// the member has responded.
func (s *Sender) acceptsCheckpoint(st *stream, minIndex raft.Index, now time.Duration) (bool, error) {
	g := st.group
	if g.checkpoints == nil {
		return false, nil
	}
	p := s.probeOf(g, st.peer)
	if p == nil {
		p = &probe{group: g, peer: st.peer}
		s.probes = append(s.probes, p)
	}
	p.minIndex, p.requestedAt = minIndex, now
	if p.responded {
		return p.accepts, nil
	}
	if now >= p.resend && !s.isStopped(g) {
		p.resend = now + StreamRetry
		s.host.Send(st.peer, wire.Packet{Group: g.id, Message: raft.InstallSnapshot{
			Term: st.term, LeaderID: st.leader, LastIncludedIndex: checkpoint.ProbeIndex, LastIncludedTerm: st.term,
			Configuration: g.compressionOffer(),
		}})
	}
	return false, errNoOutgoing
}

func (g *Group) compressionOffer() []byte {
	if g.checkpoints.Compressor() == nil {
		return nil
	}
	return []byte(checkpoint.CompressionOffer)
}

// handleProbeReply handles the response to a probe.
func (s *Sender) handleProbeReply(g *Group, peer raft.NodeID, format uint64, now time.Duration) {
	if p := s.probeOf(g, peer); p != nil && !p.responded {
		p.responded, p.accepts = true, format&^checkpoint.CompressedFlag == g.checkpoints.CheckpointFormat()
		p.decompresses = format&checkpoint.CompressedFlag != 0
		s.resume(p, now)
	}
}

// resume continues the transfer that waited for a probe, unless the member has caught up meanwhile: a delayed rejection
// would cost a copy of the whole store. A member that has the log but has lost its state asks again.
func (s *Sender) resume(p *probe, now time.Duration) {
	caughtUp := func(o raft.PeerStatus) bool { return o.ID == p.peer && o.MatchIndex >= p.minIndex }
	if !slices.ContainsFunc(p.group.replica.Status().Peers, caughtUp) {
		s.startStream(p.group, p.peer, p.minIndex, now)
	}
}

// requestCheckpoint asks the applier for a checkpoint, unless a request is in flight.
func (s *Sender) requestCheckpoint(g *Group, minIndex raft.Index) {
	if !g.checkpointing {
		g.checkpointing = true
		g.replica.TakeCheckpoint(minIndex)
	}
}

// handleCheckpoint handles the result of requestCheckpoint. After an error the waiting members get a full snapshot.
func (s *Sender) handleCheckpoint(g *Group, w Checkpoint, now time.Duration) {
	g.checkpointing = false
	switch {
	case w.Source != nil:
		s.prepared = append(s.prepared, &outgoing{group: g, meta: w.Meta, source: w.Source, lastUsed: now})
	case w.Err == nil:
		return
	case !errors.Is(w.Err, ErrNeedsFullSnapshots):
		s.config.Logger.Warn("failed to take checkpoint; sending a full snapshot instead",
			"group", uint64(g.id), "error", w.Err)
	}
	for _, p := range slices.Clone(s.probes) {
		if p.group == g && p.accepts {
			p.accepts = w.Err == nil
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

// compressChunk returns the data to send for a checkpoint's chunk, and the flag for its size. The ID is compressed too,
// so a member that ignores the flag cannot take the data for a part of the stream.
func (s *Sender) compressChunk(st *stream) (data []byte, flag uint64) {
	if st.compressor != nil {
		if s.compressed = st.compressor.Compress(s.compressed, s.chunk); len(s.compressed) < len(s.chunk) {
			return s.compressed, checkpoint.CompressedFlag
		}
	}
	return s.chunk, 0
}

// checkCheckpoints closes the checkpoints that their state machines cannot keep any longer.
func (s *Sender) checkCheckpoints(now time.Duration) {
	for _, o := range slices.Clone(s.prepared) {
		if o.source == nil || now-o.checked < PaceInterval {
			continue
		}
		o.checked = now
		if err := o.source.Err(); err != nil {
			s.config.Logger.Warn("discarded outgoing checkpoint", "group", uint64(o.group.id), "error", err)
			o.group.cannotPinLong = true
			s.removeOutgoing(o)
		}
	}
}
