package sender

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
)

func (s *Sender) routeReply(g *Group, from raft.NodeID, r *raft.InstallSnapshotReply, now time.Duration) {
	switch r.LastIncludedIndex {
	case checkpoint.ProbeIndex:
		s.handleProbeReply(g, from, r.Offset, now)
	case 0: // the peer's state machine has lost its state, and Offset is the lowest index that it accepts
		if s.leaderFor(g, from, r.Term) != 0 {
			//mutant:replace max(raft.Index(r.Offset),1) raft.Index(r.Offset) state-requested-at-index-zero
			s.startStream(g, from, max(raft.Index(r.Offset), 1), now) // the applier takes index 0 for no request
		}
	default:
		if st := s.find(g, from); st != nil {
			s.handleReply(st, r, now)
		}
	}
}

// handleReply handles a response with the offset that the member has received.
func (s *Sender) handleReply(st *stream, r *raft.InstallSnapshotReply, now time.Duration) {
	if r.LastIncludedIndex != st.file.Meta().Index || r.Term != st.term || st.isRevoked() {
		return
	}
	st.quietSince = now
	switch {
	case r.Offset > st.acked:
		if resumes := r.Offset > st.sent; resumes || st.losing {
			st.resent = max(st.resent, max(r.Offset, st.sent)+1) // chunks that it has already are still in flight
		}
		st.acked, st.sent, st.losing = r.Offset, max(st.sent, r.Offset), false
		st.noteProgress(now)
		st.window.Delivered(r.Offset, now)
		st.probes = slices.DeleteFunc(st.probes, func(at uint64) bool { return at < r.Offset })
	case r.Offset < st.acked:
		s.handleRegression(st, r.Offset, now)
	//mutant:false slow-chunks-resent
	case len(st.probes) > 0 && st.probes[0] == r.Offset:
		st.probes = st.probes[1:] // everything before the probe has arrived
	case r.Offset < st.resent:
	// The chunks that followed a lost one cause duplicate responses too. They are ignored, as in TCP's NewReno, or
	// each retransmission would cause the next.
	default:
		s.handleLoss(st, now)
	}
}

// handleRegression rewinds a stream whose receiver reports a lower offset than before: it was restarted, or has
// rejected a file for its checksum. The file may be corrupt on this member's disk, so that is verified.
func (s *Sender) handleRegression(st *stream, offset uint64, now time.Duration) {
	switch {
	case st.isCheckpoint():
		s.verifyInFlight(st)
		st.paused = now + StreamRetry // or it would reject the file again at full speed
	case offset == 0:
		s.verifyRejected(st, now)
	}
	st.rewind(offset)
}

// handleLoss handles a member that has missed or rejected the chunk after the acknowledged ones.
func (s *Sender) handleLoss(st *stream, now time.Duration) {
	switch {
	case len(st.probes) > 0: // a rejection would have had a response, so the files need no verification
	case st.isCheckpoint() && st.losing:
		s.verifyInFlight(st)
	case !st.isCheckpoint() && st.acked == 0:
		s.verifyRejected(st, now)
	}
	st.rewind(st.acked)
}

// verifyRejected is called when a member rejects a snapshot from its first byte. The snapshot was corrupted in transit,
// or is corrupt on disk. In the latter case it would be rejected again, so Latest reports the corruption from now on,
// and the applier replaces the snapshot.
func (s *Sender) verifyRejected(st *stream, now time.Duration) {
	if st.verified {
		// The open file may be corrupt although verification passed: another file may have been written under its name
		// since. So abort the stream.
		st.abort(now)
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

// verifyInFlight verifies the files that a member may have rejected. If one is corrupt, the checkpoint is removed.
func (s *Sender) verifyInFlight(st *stream) {
	if err := st.outgoing.source.VerifyRange(int64(st.acked), int64(st.sent)); err != nil {
		s.config.Logger.Error("failed to verify outgoing checkpoint", "group", uint64(st.group.id), "error", err)
		s.removeOutgoing(st.outgoing)
	}
}
