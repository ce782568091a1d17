package host

import (
	"cmp"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
	"github.com/balsa-raft/balsa/wal"
	"github.com/balsa-raft/balsa/wire"
)

// Sender catches up lagging members: it streams snapshots to them in chunks, and reads old entries from the log for
// them. Both are rate-limited, to protect client latency. An interrupted stream resumes where it stopped.
type Sender struct {
	host     *Host
	inbox    *queue.Inbox[sendWork]
	batch    []sendWork // scratch
	streams  []*stream
	loads    []loadWork  // pending; at most one for each member and group
	prepared []*outgoing // for each group at most one snapshot and one checkpoint
	probes   []*probe    // at most one for each member and group
	chunk    []byte      // scratch

	chunks  tokenBucket
	served  uint64 // chunks so far
	entries tokenBucket
	growth  growthRate // of the log, in bytes per second

	pace  commitPace
	paced tokenBucket // for checkpoints

	salvaged map[[2]string]*wal.Salvaged // old WALs by the directories of summary and segments, during a repair
}

// sendWork is one item in the sender's inbox: a member that needs a snapshot, a response to a chunk, entries that a
// member needs, or an outgoing snapshot or checkpoint that is ready.
type sendWork struct {
	group    *Group
	peer     raft.NodeID
	reply    *raft.InstallSnapshotReply
	load     *raft.Load
	outgoing *snapshot.Meta

	checkpoint *checkpointWork

	respond, fetched *raft.Repair // see repair_fetch.go
	repaired         bool         // the old WALs are no longer needed

	barrier bool // see group_leave.go
}

// stream is a snapshot transfer to a member.
type stream struct {
	group    *Group
	peer     raft.NodeID
	term     raft.Term   // the stream is aborted when the term changes
	leader   raft.NodeID // the leader of term: this member, or a peer that has lost its state
	file     streamFile
	sent     uint64
	served   uint64 // Sender.served at its last chunk
	acked    uint64 // bytes that the member has acknowledged
	repeats  int    // consecutive responses without progress
	started  time.Duration
	ackedAt  time.Duration // time of the last progress
	retried  time.Duration // time of the last retransmission
	resent   uint64        // one more than the offset that had been sent by then
	verified bool          // the file was checked for corruption
	paused   time.Duration // until then no chunk is sent
	outgoing *outgoing     // nil unless the file is an outgoing snapshot or checkpoint
}

// streamFile is a *snapshot.Stream or a checkpointFile.
type streamFile interface {
	Meta() snapshot.Meta
	Size() int64
	Close() error
}

const (
	// streamWindow is how many chunks are in flight to one member.
	streamWindow = 4
	// streamRetry is the time without a response after which chunks are retransmitted, and streamTimeout the time after
	// which the stream is aborted. A stream that makes progress has no deadline.
	streamRetry   = time.Second
	streamTimeout = 30 * time.Second
	// repairPause is how long a leader waits before it tries again to replace a corrupt snapshot. On a full disk
	// each attempt writes until no free space is left.
	repairPause = 5 * time.Second
)

// Step sends as much as the rate limits allow. It reports whether there is more to do immediately.
func (s *Sender) Step(now time.Duration) (more bool) {
	s.batch = s.inbox.Take(s.batch)
	for i := range s.batch {
		work := &s.batch[i]
		switch {
		case work.barrier:
			s.barrier(work.group)
		case work.respond != nil:
			s.respond(work.group, work.peer, *work.respond)
		case work.fetched != nil:
			s.filterFetched(work.group, work.peer, *work.fetched)
		case work.repaired:
			s.salvaged = nil
		case work.load != nil:
			s.loads = append(s.loads, loadWork{group: work.group, load: *work.load})
		case work.outgoing != nil:
			s.addOutgoing(work.group, *work.outgoing, now)
		case work.checkpoint != nil:
			s.handleCheckpoint(work.group, work.checkpoint, now)
		case work.reply == nil && raft.NodeID(work.group.leader.Load()) == work.peer:
			// This member queued the work as the leader of an earlier term. The new leader has requested nothing.
		case work.reply == nil:
			s.startStream(work.group, work.peer, 1, now)
		case work.reply.LastIncludedIndex == checkpoint.ProbeIndex:
			s.handleProbeReply(work.group, work.peer, work.reply.Offset, now)
		case work.reply.LastIncludedIndex == 0: // see requestState
			if work.group.leaderFor(work.peer, work.reply.Term) != 0 {
				s.startStream(work.group, work.peer, raft.Index(work.reply.Offset), now)
			}
		default:
			if st := s.find(work.group, work.peer); st != nil {
				s.handleReply(st, work.reply, now)
			}
		}
	}
	grown := s.growth.rate(s.host.writer.appended.Load(), now)
	paced := s.pace.update(now)
	s.loadEntries(grown, paced, now)
	options := &s.host.config.Compaction
	rate := cmp.Or(options.BytesPerSecond, max(snapshotBytesPerSecond, snapshotRateFactor*grown))
	s.chunks.refill(rate, streamWindow*int64(options.ChunkBytes), now)
	s.paced.refill(cmp.Or(options.BytesPerSecond, max(rate, paced)), streamWindow*int64(options.ChunkBytes), now)
	s.checkCheckpoints(now)
	// Serve the least recently served stream first. Otherwise an unresponsive member could take all tokens as they
	// accrue.
	slices.SortStableFunc(s.streams, func(a, b *stream) int { return cmp.Compare(a.served, b.served) })
	s.streams = slices.DeleteFunc(s.streams, func(st *stream) bool { return !s.advance(st, now) })
	s.expireOutgoing(now)
	if len(s.streams) == 0 {
		s.chunk = nil
	}
	return !s.inbox.Empty()
}

// loadEntries reads as many entries as the rate limit allows. grown is the growth of the log in bytes per second. paced
// is the rate of the commitPace, which applies after a checkpoint.
func (s *Sender) loadEntries(grown, paced int64, now time.Duration) {
	rate := max(s.host.config.Compaction.EntryBytesPerSecond, entryRateFactor*grown, paced)
	s.entries.refill(rate, 0, now)
	n := 0
	for n < len(s.loads) && s.entries.bytes > 0 {
		// Charge the bytes that were read, not MaxBytes: a member that has nearly caught up makes many small requests.
		bytes := s.host.load(s.loads[n])
		s.entries.bytes -= bytes
		if s.loads[n].group == s.pace.group {
			s.pace.used, s.pace.bytes = now, s.pace.bytes+bytes
		}
		n++
	}
	s.loads = slices.Delete(s.loads, 0, n)
}

// Busy reports whether there is something to send. If so, Step must be called periodically.
func (s *Sender) Busy() bool { return len(s.streams)+len(s.loads)+len(s.prepared)+len(s.probes) > 0 }

func (s *Sender) find(g *Group, peer raft.NodeID) *stream {
	for _, st := range s.streams {
		if st.group == g && st.peer == peer {
			return st
		}
	}
	return nil
}

// startStream starts a stream of the newest snapshot, which must be at minIndex or later.
func (s *Sender) startStream(g *Group, peer raft.NodeID, minIndex raft.Index, now time.Duration) {
	if s.find(g, peer) != nil || g.leaving.Load() != nil {
		return
	}
	term := raft.Term(g.term.Load())
	leader := g.leaderFor(peer, term)
	// The core also requests snapshots for members that are down, and repeats that with a later heartbeat.
	if leader == 0 || !g.isPeerActive(peer) {
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	st := &stream{group: g, peer: peer, term: term, leader: leader, started: now, ackedAt: now}
	file, err := s.newest(g, minIndex)
	if st.file = file; errors.Is(err, errSmall) {
		err = s.openOutgoing(st, minIndex, now)
	}
	if errors.Is(err, errNoOutgoing) {
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	if errors.Is(err, errPreviousCluster) {
		s.host.applier.put(applyWork{group: g, corrupt: g.Executed()})
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	if err != nil {
		if now >= g.nextRepair { // the member asks with each heartbeat
			g.nextRepair = now + repairPause
			s.host.logger.Error("failed to open snapshot for a lagging member",
				"group", uint64(g.id), "member-id", peer.Hex(), "error", err)
			if errors.Is(err, snapshot.ErrCorrupt) { // the corruption was found earlier, and could not be repaired then
				s.host.applier.put(applyWork{group: g, corrupt: g.Executed()})
			}
		}
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	s.streams = append(s.streams, st)
	s.host.logger.Info("sending snapshot", "group", uint64(g.id), "member-id", peer.Hex(),
		"index", uint64(st.file.Meta().Index), "bytes", st.file.Size(), "checkpoint", st.isCheckpoint())
}

// errPreviousCluster means that the newest snapshot was written under a previous cluster ID. Other members would reject
// it, so a new one must be written.
var errPreviousCluster = errors.New("the newest snapshot has a previous cluster ID")

func (s *Sender) newest(g *Group, minIndex raft.Index) (*snapshot.Stream, error) {
	meta, ok, err := s.host.snapshots.Latest(g.id)
	switch {
	case err != nil:
		return nil, err
	case !ok && minIndex == 1:
		return nil, errors.New("there is no snapshot")
	case !ok || meta.Small || meta.Index < minIndex:
		return nil, errSmall
	case g.wouldBeRejected(meta):
		return nil, errSmall
	}
	file, err := s.host.snapshots.Stream(meta)
	if err == nil && file.Former() {
		if g.sole != nil {
			return nil, errors.Join(errSmall, file.Close())
		}
		return nil, errors.Join(errPreviousCluster, file.Close())
	}
	return file, err
}

func (st *stream) size() uint64 { return uint64(st.file.Size()) }

func (st *stream) isCheckpoint() bool { return st.outgoing != nil && st.outgoing.source != nil }

// isRevoked reports whether the stream's checkpoint was closed. Unlike a snapshot's file, it cannot be read any more.
func (st *stream) isRevoked() bool { return st.isCheckpoint() && st.outgoing.removed }

// retransmit sends the chunks in flight again.
func (st *stream) retransmit() { st.sent, st.resent = st.acked, max(st.resent, st.sent+1) }

// abort makes the next call of advance close the stream.
func (st *stream) abort(now time.Duration) { st.ackedAt = now - streamTimeout - 1 }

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
		// The member got a chunk out of order, because an earlier one was lost. Or it has restarted, and has less than
		// before.
		if st.repeats++; st.repeats >= 2 {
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
	if st.verified = true; st.outgoing != nil {
		s.verifyOutgoing(st, now)
		return
	}
	meta := st.file.Meta()
	if err := st.group.verify(s.host.snapshots, meta); err != nil && st.group.Err() == nil {
		s.host.logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		st.abort(now)
		s.host.applier.put(applyWork{group: st.group, corrupt: meta.Index})
	}
}

// advance sends chunks, within the window and the rate limit. It reports false when the stream has ended.
func (s *Sender) advance(st *stream, now time.Duration) bool {
	g := st.group
	stopped := s.host.Err() != nil || g.Err() != nil // the host may have failed while the shard does not know of it yet
	if g.leaderFor(st.peer, st.term) != st.leader || stopped || st.acked >= st.size() ||
		now-st.ackedAt > streamTimeout {
		return s.closeStream(st, now)
	}
	if st.isRevoked() {
		return s.closeStream(st, now)
	}
	// Retransmit only once per streamRetry, not whenever there are tokens, or an unresponsive member would starve the
	// others.
	if now-max(st.ackedAt, st.retried) > streamRetry && st.sent > st.acked {
		if st.retried = now; g.isPeerActive(st.peer) {
			if st.isCheckpoint() {
				s.verifyInFlight(st)
			}
			st.retransmit()
		}
	}
	tokens, chunkBytes := &s.chunks, uint64(s.host.config.Compaction.ChunkBytes)
	if st.isCheckpoint() {
		s.pace.use(g, now)
		tokens, chunkBytes = &s.paced, s.pace.chunkBytes(chunkBytes)
	}
	for st.sent < st.size() && st.sent-st.acked < streamWindow*chunkBytes && tokens.bytes > 0 && now >= st.paused {
		n := min(chunkBytes, st.size()-st.sent)
		if st.isRevoked() || !s.sendChunk(st, int(n)) {
			return s.closeStream(st, now)
		}
		tokens.bytes -= int64(n)
	}
	return true
}

// leaderFor returns the leader of term t if that is the current term, and the leader is this member or peer. Otherwise
// it returns zero, and no snapshot goes to peer. The two are read together: a snapshot that names this member as the
// leader of another member's term would stop its receiver with a SafetyError.
func (g *Group) leaderFor(peer raft.NodeID, t raft.Term) raft.NodeID {
	g.statusMu.Lock()
	defer g.statusMu.Unlock()
	if s := &g.status; s.Term == t && (s.Leader == s.ID || s.Leader == peer) {
		return s.Leader
	}
	return 0
}

// sendChunk sends the next n bytes.
func (s *Sender) sendChunk(st *stream, n int) bool {
	meta, size := st.file.Meta(), st.size()
	var err error
	switch file := st.file.(type) {
	case checkpointFile:
		size, s.pace.bytes = size|checkpoint.SizeFlag, s.pace.bytes+int64(n)
		if s.chunk, err = file.AppendChunk(s.chunk[:0], int64(st.sent), n); err != nil {
			s.removeOutgoing(st.outgoing)
		}
	case *snapshot.Stream:
		s.chunk = slices.Grow(s.chunk[:0], n)[:n]
		_, err = file.ReadAt(s.chunk, int64(st.sent))
	}
	if err != nil {
		s.host.logger.Error("failed to read outgoing snapshot",
			"group", uint64(st.group.id), "index", uint64(meta.Index), "error", err)
		return false
	}
	s.host.transport.Send(st.peer, wire.Packet{Group: st.group.id, Message: raft.InstallSnapshot{
		Term: st.term, LeaderID: st.leader,
		LastIncludedIndex: meta.Index, LastIncludedTerm: meta.Term, Configuration: meta.Configuration,
		Size: size, Offset: st.sent, Data: s.chunk,
	}})
	st.sent += uint64(n)
	s.served++
	st.served = s.served
	return true
}

// closeStream closes a stream and notifies the core, which learns from the member's responses whether it still needs a
// snapshot. It always returns false.
func (s *Sender) closeStream(st *stream, now time.Duration) bool {
	st.file.Close()
	s.outgoingSent(st, now)
	if st.acked >= st.size() && !st.file.Meta().Compressed {
		st.group.sendUncompressed.Store(false)
	}
	if meter := s.host.config.Meter; meter != nil {
		part := trace.Sending
		if st.acked < st.size() {
			part = trace.SendingFailed
		}
		meter.Took(part, st.peer, now-st.started)
	}
	s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: st.group, from: st.peer}, 0, 0)
	return false
}

// close closes the files that are being sent.
func (s *Sender) close() {
	for _, st := range s.streams {
		st.file.Close()
	}
	s.streams = nil
	for _, o := range s.prepared {
		if o.source != nil {
			o.source.Close()
		}
	}
	s.prepared = nil
}
