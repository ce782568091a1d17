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

// Sender gives other members what they lack: it streams snapshots to them in chunks, and reads old entries back
// from the log for them. Both happen at a bounded rate, or clients would notice. A stream that breaks goes on
// where it broke.
type Sender struct {
	host    *Host
	inbox   *queue.Inbox[sendWork]
	batch   []sendWork // scratch
	streams []*stream
	loads   []loadWork  // that wait: at most one for each member and group
	offers  []*outgoing // for each group at most one snapshot and one checkpoint
	probes  []*probe    // at most one for each member and group
	chunk   []byte      // scratch

	chunks  tokenBucket
	served  uint64 // chunks so far
	entries tokenBucket
	growth  growthRate // of the log

	pace  commitPace
	paced tokenBucket // for checkpoints

	salvaged map[[2]string]*wal.Salvaged // old WALs by the directories of summary and segments, during a repair
}

// sendWork is a member that needs a snapshot, or a response to a chunk, or entries that a member needs, or a
// snapshot or checkpoint that was made for others.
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

// stream is a snapshot on its way to a member.
type stream struct {
	group   *Group
	peer    raft.NodeID
	term    raft.Term   // the stream ends with it
	leader  raft.NodeID // of term: this member, or a peer that has lost its state
	file    streamFile
	sent    uint64
	served  uint64 // Sender.served at its last chunk
	there   uint64 // bytes that the member has, as it says
	repeats int    // consecutive responses without progress
	began   time.Duration
	moved   time.Duration
	retried time.Duration // when chunks were last sent again
	resent  uint64        // just beyond what had been sent then
	looked  bool          // the file was checked for corruption
	paused  time.Duration // until then no chunk is sent
	offer   *outgoing     // if the file was taken for other members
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
	// streamRetry is how long a response is awaited before chunks are sent again, and streamTimeout how long before
	// the stream is given up. A stream that moves may take as long as it needs.
	streamRetry   = time.Second
	streamTimeout = 30 * time.Second
	// repairPause is how long a leader waits before it tries again to replace a corrupt snapshot. On a full disk
	// each attempt writes until no free space is left.
	repairPause = 5 * time.Second
)

// Step sends what may be sent by now. It reports whether there is more to do at once.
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
			s.outgoing(work.group, *work.outgoing, now)
		case work.checkpoint != nil:
			s.checkpointed(work.group, work.checkpoint, now)
		case work.reply == nil && raft.NodeID(work.group.leader.Load()) == work.peer:
			// This member asked for it as the leader of an earlier term. The new leader has not asked for anything.
		case work.reply == nil:
			s.begin(work.group, work.peer, 1, now)
		case work.reply.LastIncludedIndex == checkpoint.ProbeIndex:
			s.probed(work.group, work.peer, work.reply.Offset, now)
		case work.reply.LastIncludedIndex == 0: // see askForState
			if work.group.leaderFor(work.peer, work.reply.Term) != 0 {
				s.begin(work.group, work.peer, raft.Index(work.reply.Offset), now)
			}
		default:
			if st := s.find(work.group, work.peer); st != nil {
				s.answered(st, work.reply, now)
			}
		}
	}
	grown := s.growth.rate(s.host.writer.appended.Load(), now)
	paced := s.pace.update(now)
	s.loadEntries(grown, paced, now)
	options := &s.host.config.Compaction
	rate := cmp.Or(options.BytesPerSecond, max(snapshotBytesPerSecond, snapshotLead*grown))
	s.chunks.refill(rate, streamWindow*int64(options.ChunkBytes), now)
	s.paced.refill(cmp.Or(options.BytesPerSecond, max(rate, paced)), streamWindow*int64(options.ChunkBytes), now)
	s.checkCheckpoints(now)
	// The stream that was served the longest ago comes first. In any other order a member that does not respond
	// could take the whole token bucket, chunk by chunk, as it comes.
	slices.SortStableFunc(s.streams, func(a, b *stream) int { return cmp.Compare(a.served, b.served) })
	s.streams = slices.DeleteFunc(s.streams, func(st *stream) bool { return !s.move(st, now) })
	s.expireOutgoing(now)
	if len(s.streams) == 0 {
		s.chunk = nil
	}
	return !s.inbox.Empty()
}

// loadEntries reads entries, as many as may be sent by now. The log has grown by so many bytes a second. After
// a checkpoint the rate is that of the commitPace.
func (s *Sender) loadEntries(grown, paced int64, now time.Duration) {
	rate := max(s.host.config.Compaction.EntryBytesPerSecond, growthLead*grown, paced)
	s.entries.refill(rate, 0, now)
	n := 0
	for n < len(s.loads) && s.entries.bytes > 0 {
		// What was read counts, not MaxBytes: a member that has nearly caught up asks for a few entries, again and
		// again.
		bytes := s.host.load(s.loads[n])
		s.entries.bytes -= bytes
		if s.loads[n].group == s.pace.group {
			s.pace.used, s.pace.bytes = now, s.pace.bytes+bytes
		}
		n++
	}
	s.loads = slices.Delete(s.loads, 0, n)
}

// Busy reports whether there is something to send. Then Step has to be called now and then, because time passes.
func (s *Sender) Busy() bool { return len(s.streams)+len(s.loads)+len(s.offers)+len(s.probes) > 0 }

func (s *Sender) find(g *Group, peer raft.NodeID) *stream {
	for _, st := range s.streams {
		if st.group == g && st.peer == peer {
			return st
		}
	}
	return nil
}

// begin starts a stream of the newest snapshot. It must be of entry least or a later one.
func (s *Sender) begin(g *Group, peer raft.NodeID, least raft.Index, now time.Duration) {
	if s.find(g, peer) != nil || g.leaving.Load() != nil {
		return
	}
	term := raft.Term(g.term.Load())
	leader := g.leaderFor(peer, term)
	// The core asks for members that are down, too, and again with a later heartbeat.
	if leader == 0 || !g.hears(peer) {
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	st := &stream{group: g, peer: peer, term: term, leader: leader, began: now, moved: now}
	file, err := s.newest(g, least)
	if st.file = file; errors.Is(err, errSmall) {
		err = s.openOutgoing(st, least, now)
	}
	if errors.Is(err, errNoOffer) {
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	if errors.Is(err, errFormer) {
		s.host.applier.put(applyWork{group: g, damaged: g.Executed()})
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	if err != nil {
		if now >= g.repairAgain { // the member asks with each heartbeat
			g.repairAgain = now + repairPause
			s.host.logger.Error("failed to open snapshot for a lagging member",
				"group", uint64(g.id), "member-id", peer.Hex(), "error", err)
			if errors.Is(err, snapshot.ErrCorrupt) { // the corruption is known already, and could not be repaired then
				s.host.applier.put(applyWork{group: g, damaged: g.Executed()})
			}
		}
		s.host.shard.inbox.Put(input{kind: inputSnapshotSent, group: g, from: peer}, 0, 0)
		return
	}
	s.streams = append(s.streams, st)
	s.host.logger.Info("sending snapshot", "group", uint64(g.id), "member-id", peer.Hex(),
		"index", uint64(st.file.Meta().Index), "bytes", st.file.Size(), "checkpoint", st.isCheckpoint())
}

// errFormer says that the newest snapshot was written before this directory became a new cluster. Other members would
// reject it, so another one has to be written.
var errFormer = errors.New("the newest snapshot is of a former cluster")

func (s *Sender) newest(g *Group, least raft.Index) (*snapshot.Stream, error) {
	meta, ok, err := s.host.snapshots.Latest(g.id)
	switch {
	case err != nil:
		return nil, err
	case !ok && least == 1:
		return nil, errors.New("there is none")
	case !ok || meta.Small || meta.Index < least:
		return nil, errSmall
	case g.wouldBeRejected(meta):
		return nil, errSmall
	}
	file, err := s.host.snapshots.Stream(meta)
	if err == nil && file.Former() {
		if g.sole != nil {
			return nil, errors.Join(errSmall, file.Close())
		}
		return nil, errors.Join(errFormer, file.Close())
	}
	return file, err
}

func (st *stream) size() uint64 { return uint64(st.file.Size()) }

func (st *stream) isCheckpoint() bool { return st.offer != nil && st.offer.source != nil }

// isRevoked reports whether the stream's checkpoint was closed. Unlike a snapshot's file, it cannot be read any more.
func (st *stream) isRevoked() bool { return st.isCheckpoint() && st.offer.removed }

// retransmit sends the chunks in flight again.
func (st *stream) retransmit() { st.sent, st.resent = st.there, max(st.resent, st.sent+1) }

// giveUp has the stream end at its next move.
func (st *stream) giveUp(now time.Duration) { st.moved = now - streamTimeout - 1 }

// answered handles a response that says how much of the snapshot the member has.
func (s *Sender) answered(st *stream, r *raft.InstallSnapshotReply, now time.Duration) {
	switch {
	case r.LastIncludedIndex != st.file.Meta().Index || r.Term != st.term || st.isRevoked():
	case st.isCheckpoint():
		s.answeredCheckpoint(st, r.Offset, now)
	case r.Offset > st.there:
		st.there, st.sent, st.repeats, st.moved = r.Offset, max(st.sent, r.Offset), 0, now
	case r.Offset == 0 && st.there > 0:
		st.there, st.sent, st.repeats = 0, 0, 0
		s.look(st, now)
	default:
		// The member got a chunk that it had no use for, because an earlier one was lost. Or it was restarted, and
		// has less than before.
		if st.repeats++; st.repeats >= 2 {
			st.there, st.sent, st.repeats = r.Offset, r.Offset, 0
			if r.Offset == 0 {
				s.look(st, now)
			}
		}
	}
}

// look is called when a member rejects a snapshot from its first byte. The snapshot was corrupted in transit, or
// it is corrupt on disk. In the latter case, it would be rejected again: so Latest reports the corruption from now on,
// and the applier replaces the snapshot.
func (s *Sender) look(st *stream, now time.Duration) {
	if st.looked {
		// The open file may be corrupt although no corruption was found: another one can have been written under its
		// name since. So the stream ends.
		st.giveUp(now)
		s.fallBack(st)
		return
	}
	if st.looked = true; st.offer != nil {
		s.verifyOutgoing(st, now)
		return
	}
	meta := st.file.Meta()
	if err := st.group.verify(s.host.snapshots, meta); err != nil && st.group.Err() == nil {
		s.host.logger.Error("outgoing snapshot is corrupt; taking a new one",
			"group", uint64(st.group.id), "error", err)
		st.giveUp(now)
		s.host.applier.put(applyWork{group: st.group, damaged: meta.Index})
	}
}

// move sends chunks, within the window and the rate. It reports false when the stream has ended.
func (s *Sender) move(st *stream, now time.Duration) bool {
	g := st.group
	stopped := s.host.Err() != nil || g.Err() != nil // the host may have failed while the shard does not know of it yet
	if g.leaderFor(st.peer, st.term) != st.leader || stopped || st.there >= st.size() || now-st.moved > streamTimeout {
		return s.end(st, now)
	}
	if st.isRevoked() {
		return s.end(st, now)
	}
	// Chunks are sent again once in a while, and not whenever the token bucket allows: a member that does not
	// respond would leave nothing to the others.
	if now-max(st.moved, st.retried) > streamRetry && st.sent > st.there {
		if st.retried = now; g.hears(st.peer) {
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
	for st.sent < st.size() && st.sent-st.there < streamWindow*chunkBytes && tokens.bytes > 0 && now >= st.paused {
		n := min(chunkBytes, st.size()-st.sent)
		if st.isRevoked() || !s.sendChunk(st, int(n)) {
			return s.end(st, now)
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
			s.removeOutgoing(st.offer)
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

// end ends a stream and notifies the core. The core sees from the member's responses whether it still needs a snapshot.
func (s *Sender) end(st *stream, now time.Duration) bool {
	st.file.Close()
	s.outgoingSent(st, now)
	if st.there >= st.size() && !st.file.Meta().Compressed {
		st.group.sendUncompressed.Store(false)
	}
	if meter := s.host.config.Meter; meter != nil {
		part := trace.Sending
		if st.there < st.size() {
			part = trace.SendingFailed
		}
		meter.Took(part, st.peer, now-st.began)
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
	for _, o := range s.offers {
		if o.source != nil {
			o.source.Close()
		}
	}
	s.offers = nil
}
