package sender

import (
	"time"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
)

func (s *Sender) routeReply(g *Group, from raft.NodeID, r *raft.InstallSnapshotReply, now time.Duration) {
	switch r.LastIncludedIndex {
	case checkpoint.ProbeIndex:
		s.handleProbeReply(g, from, r.Offset, now)
	case 0: // the peer's state machine has lost its state, and Offset is the lowest index that it accepts
		if s.leaderFor(g, from, r.Term) != 0 {
			s.startStream(g, from, raft.Index(r.Offset), now)
		}
	default:
		if st := s.find(g, from); st != nil {
			s.handleReply(st, r, now)
		}
	}
}

// handleReply handles a response with the offset that the member has received.
func (s *Sender) handleReply(st *stream, r *raft.InstallSnapshotReply, now time.Duration) {
	switch {
	case r.LastIncludedIndex != st.file.Meta().Index || r.Term != st.term || st.isRevoked():
	case st.isCheckpoint():
		s.handleCheckpointReply(st, r.Offset, now)
	case r.Offset > st.acked:
		st.acked, st.sent, st.repeats, st.ackedAt = r.Offset, max(st.sent, r.Offset), 0, now
	case r.Offset == 0 && st.acked > 0:
		st.acked, st.sent, st.repeats = 0, 0, 0
		s.verifyRejected(st, now)
	default:
		st.repeats++
		// The member got a chunk out of order, because an earlier one was lost. Or it has restarted, and has less than
		// before.
		if st.repeats >= 2 {
			st.acked, st.sent, st.repeats = r.Offset, r.Offset, 0
			if r.Offset == 0 {
				s.verifyRejected(st, now)
			}
		}
	}
}

// verifyRejected is called when a member rejects a snapshot from its first byte. The snapshot was corrupted in transit,
// or is corrupt on disk. In the latter case it would be rejected again, so Latest reports the corruption from now on,
// and the applier replaces the snapshot.
func (s *Sender) verifyRejected(st *stream, now time.Duration) {
	if st.verified {
		// The open file may be corrupt although verification passed: another file may have been written under its name
		// since. So abort the stream.
		st.abort(now)
		s.fallBack(st)
		return
	}
	st.verified = true
	if st.outgoing != nil {
		s.verifyOutgoing(st, now)
		return
	}
	meta := st.file.Meta()
	err := directory.VerifySnapshot(s.config.Snapshots, meta, st.group.replica.Err)
	if err != nil && st.group.replica.Err() == nil {
		s.config.Logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		st.abort(now)
		st.group.replica.ReplaceSnapshot(meta.Index)
	}
}

// handleCheckpointReply is handleReply for the stream of a checkpoint.
func (s *Sender) handleCheckpointReply(st *stream, offset uint64, now time.Duration) {
	switch {
	case offset > st.acked:
		st.acked, st.sent, st.ackedAt = offset, max(st.sent, offset), now
	case offset < st.acked:
		// The member was restarted, or has rejected a file. Without the pause it would reject it again at full speed.
		s.verifyInFlight(st)
		st.acked, st.sent, st.paused = offset, offset, now+StreamRetry
	case offset >= st.resent:
		// A chunk was lost. Retransmissions cause duplicate responses too, so those are ignored as in TCP's NewReno.
		// Otherwise each would cause the next, and waste half of the bandwidth from then on.
		st.retransmit()
	}
}

// verifyInFlight verifies the files that a member may have rejected. If one is corrupt, the checkpoint is removed.
func (s *Sender) verifyInFlight(st *stream) {
	if err := st.outgoing.source.VerifyRange(int64(st.acked), int64(st.sent)); err != nil {
		s.config.Logger.Error("failed to verify outgoing checkpoint", "group", uint64(st.group.id), "error", err)
		s.removeOutgoing(st.outgoing)
	}
}
