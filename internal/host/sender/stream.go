package sender

import (
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/base/flow"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

// stream is a snapshot transfer to a member.
type stream struct {
	group      *Group
	peer       raft.NodeID
	term       raft.Term   // see followLeader
	leader     raft.NodeID // the leader of term: this member, or a peer that has lost its state
	file       streamFile
	sent       uint64
	served     uint64 // Sender.served at its last chunk
	acked      uint64 // bytes that the member has acknowledged
	window     flow.Window
	tokens     tokenBucket // the limit for a read replica
	probes     []uint64    // the offsets of the empty chunks in flight
	started    time.Duration
	ackedAt    time.Duration // time of the last progress
	quietSince time.Duration // time of the last response or empty chunk
	resent     uint64        // one more than the offset that had been sent by the last retransmission
	losing     bool          // chunks were lost, and none has been acknowledged since
	rejected   bool          // a checkpoint was rewound to its start, and no byte of a file was acknowledged since
	verified   bool          // the file was checked for corruption
	outlived   bool          // it has outlived a term
	paused     time.Duration // until then no chunk is sent
	outgoing   *outgoing     // nil unless the file is an outgoing snapshot or checkpoint

	compressor checkpoint.Compressor // nil unless the member accepts compressed chunks
}

// streamFile is a *snapshot.Stream or a checkpointFile.
type streamFile interface {
	Meta() snapshot.Meta
	Size() int64
	Close() error
}

const (
	// StreamWindow bounds the chunks of Config.ChunkBytes that are in flight to one member.
	StreamWindow = 4
	// StreamRetry is the time without a response after which the member is probed, and StreamTimeout the time after
	// which the stream is aborted. A stream that makes progress has no deadline.
	StreamRetry   = time.Second
	StreamTimeout = 30 * time.Second
	// RepairPause is how long a leader waits before it tries again to replace a corrupt snapshot. On a full disk
	// each attempt writes until no free space is left.
	RepairPause = 5 * time.Second
)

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
	if s.find(g, peer) != nil || g.replica.IsLeaving() {
		return
	}
	term, _ := g.replica.Leadership()
	leader := s.leaderFor(g, peer, term)
	// The core also requests snapshots for members that are down, and repeats that with a later heartbeat.
	if leader == 0 || !g.isPeerActive(peer) {
		g.replica.SnapshotSent(peer)
		return
	}
	st := &stream{group: g, peer: peer, term: term, leader: leader, started: now, ackedAt: now, quietSince: now}
	file, err := s.newest(g, minIndex)
	st.file = file
	if errors.Is(err, errSmall) {
		err = s.openOutgoing(st, minIndex, now)
	}
	if err != nil {
		s.handleOpenError(g, peer, err, now)
		g.replica.SnapshotSent(peer)
		return
	}
	s.streams = append(s.streams, st)
	s.config.Logger.Info("sending snapshot", "group", uint64(g.id), "member-id", peer.Hex(),
		"index", uint64(st.file.Meta().Index), "bytes", st.file.Size(), "checkpoint", st.isCheckpoint())
}

// handleOpenError handles a snapshot that cannot be opened for a peer. If another attempt would fail too, it has a new
// snapshot taken. It need not retry: the core asks for a snapshot again with each heartbeat.
func (s *Sender) handleOpenError(g *Group, peer raft.NodeID, err error, now time.Duration) {
	switch {
	case errors.Is(err, errNoOutgoing): // one is being taken
	case errors.Is(err, errPreviousCluster):
		g.replica.ReplaceSnapshot(g.replica.Applied())
	case now >= g.nextRepair:
		g.nextRepair = now + RepairPause
		s.config.Logger.Error("failed to open snapshot for a lagging member",
			"group", uint64(g.id), "member-id", peer.Hex(), "error", err)
		if errors.Is(err, snapshot.ErrCorrupt) { // the corruption was found earlier, and could not be repaired then
			g.replica.ReplaceSnapshot(g.replica.Applied())
		}
	}
}

// errPreviousCluster means that the newest snapshot was written under a previous cluster ID. Other members would reject
// it, so a new one must be written.
var errPreviousCluster = errors.New("the newest snapshot has a previous cluster ID")

func (s *Sender) newest(g *Group, minIndex raft.Index) (*snapshot.Stream, error) {
	meta, ok, err := s.config.Snapshots.Latest(g.id)
	switch {
	case err != nil:
		return nil, err
	case !ok && minIndex == 1:
		return nil, errors.New("there is no snapshot")
	case !ok || meta.Small || meta.Index < minIndex:
		return nil, errSmall
	}
	file, err := s.config.Snapshots.Stream(meta)
	if err == nil && file.HasPreviousID() {
		if g.metadataOnly {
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

// noteProgress restarts the stream's timeout after an acknowledgment. A member that lacks the space for a checkpoint
// acknowledges its header again and again before it rejects it, which is no progress.
func (st *stream) noteProgress(now time.Duration) {
	if st.rejected && st.acked <= uint64(st.outgoing.source.HeaderSize()) {
		return
	}
	st.rejected, st.ackedAt = false, now
}

// rewind continues the stream at the offset that the member has.
func (st *stream) rewind(offset uint64) {
	if offset == 0 && st.isCheckpoint() {
		st.rejected = true
	}
	st.resent, st.losing = max(st.resent, st.sent+1), true
	st.acked, st.sent, st.window, st.probes = offset, offset, flow.Window{}, nil
}

// abort makes the next call of advance close the stream.
func (st *stream) abort(now time.Duration) { st.ackedAt = now - StreamTimeout - 1 }

// advance sends chunks, within the window and the rate limit. It reports false when the stream has ended. rate is the
// limit for a read replica.
func (s *Sender) advance(st *stream, rate int64, now time.Duration) bool {
	g := st.group
	if !s.followLeader(st) || s.hasEnded(st, now) {
		return s.closeStream(st, now)
	}
	s.pace.use(now)
	// The commitPace lets commits take up to slowCommit. Only a future voter is worth that, or a transfer that may
	// be in vain if it is slow: the next leader keeps only the tail of its log.
	isUrgent := g.cannotPinLong || st.outlived
	isCapped := g.isReadReplica(st.peer) && !isUrgent
	st.tokens.refill(rate, 1, now)
	ok := s.probeIfSilent(st, now)
	for ok && s.chunks.bytes > 0 && (!isCapped || st.tokens.bytes > 0) && s.maySend(st, now) {
		if st.sent == st.acked {
			st.quietSince = now // no response was due until now
		}
		n := min(uint64(s.config.ChunkBytes), st.window.ChunkBytes(), st.size()-st.sent)
		ok = s.sendChunk(st, int(n))
		st.window.Sent(st.sent, n, now)
		if isCapped { // counts what is read, which costs the leader the same however well it compresses
			st.tokens.bytes -= int64(n)
		}
	}
	if !ok {
		return s.closeStream(st, now)
	}
	return true
}

// compressionGainMax bounds how much faster than the rate limit a compressed checkpoint is read. Without it, slow
// commits could not slow down the transfer of data that compresses very well.
const compressionGainMax = 4

// charge counts a chunk against the shared rate limits. They count what is sent, or compression would leave a thin link
// idle.
func (s *Sender) charge(read, sent int) {
	sent = min(max(sent, read/compressionGainMax), read)
	s.chunks.bytes -= int64(sent)
	s.pace.bytes += int64(sent)
}

// followLeader reports whether a stream continues under the current leader. Only one to a read replica outlives its
// term. The next leader would start over, and a quorum that waits for its receiver must not depend on a deposed leader.
func (s *Sender) followLeader(st *stream) bool {
	if s.leaderFor(st.group, st.peer, st.term) == st.leader {
		return true
	}
	if st.leader != s.config.ID || !st.group.isReadReplica(st.peer) {
		return false
	}
	st.outlived = true
	// A replica that has restarted ignores the old term, and this member starts no second stream.
	if term, leader := st.group.replica.Leadership(); leader == s.config.ID {
		st.term = term
	}
	return true
}

// hasEnded reports whether a stream is complete, or cannot continue.
func (s *Sender) hasEnded(st *stream, now time.Duration) bool {
	if s.isStopped(st.group) || st.isRevoked() {
		return true
	}
	complete, timedOut := st.acked >= st.size(), now-st.ackedAt > StreamTimeout
	return complete || timedOut
}

// probeIfSilent sends an empty chunk after each StreamRetry without a response. The response to it shows whether the
// chunks before it were lost, or are only slow. It reports false if the stream cannot continue.
func (s *Sender) probeIfSilent(st *stream, now time.Duration) bool {
	if st.sent <= st.acked || now-st.quietSince <= StreamRetry {
		return true
	}
	st.quietSince = now
	if !st.outlived && !st.group.isPeerActive(st.peer) { // only a leader knows which peers are active
		return true
	}
	if st.losing { // the window is at its smallest, so its chunks serve as the probe
		st.rewind(st.acked)
		st.resent = 0 // or a member that keeps rejecting them would go unnoticed
		return true
	}
	st.probes, st.resent = append(st.probes, st.sent), 0
	return s.sendChunk(st, 0)
}

// maySend reports whether there is another chunk, and the window has space for it. All streams share the largest
// window, or they would overflow the queues of the transport and the receiver.
func (s *Sender) maySend(st *stream, now time.Duration) bool {
	window := min(st.window.Size(), flow.WindowMax/uint64(len(s.streams)), StreamWindow*uint64(s.config.ChunkBytes))
	return st.sent < st.size() && st.sent-st.acked < window && now >= st.paused
}

// sendChunk sends the next n bytes.
func (s *Sender) sendChunk(st *stream, n int) bool {
	meta, size := st.file.Meta(), st.size()
	var err error
	switch file := st.file.(type) {
	case checkpointFile:
		size |= checkpoint.SizeFlag
		s.chunk, err = file.AppendChunk(s.chunk[:0], int64(st.sent), n)
		if err != nil {
			s.removeOutgoing(st.outgoing)
		}
	case *snapshot.Stream:
		s.chunk = slices.Grow(s.chunk[:0], n)[:n]
		_, err = file.ReadAt(s.chunk, int64(st.sent))
	}
	if err != nil {
		s.config.Logger.Error("failed to read outgoing snapshot",
			"group", uint64(st.group.id), "index", uint64(meta.Index), "error", err)
		return false
	}
	data, flag := s.compressChunk(st)
	s.host.Send(st.peer, wire.Packet{Group: st.group.id, Message: raft.InstallSnapshot{
		Term: st.term, LeaderID: st.leader,
		LastIncludedIndex: meta.Index, LastIncludedTerm: meta.Term, Configuration: meta.Configuration,
		Size: size | flag, Offset: st.sent, Data: data,
	}})
	s.charge(n, len(data))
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
	isUnfinished := func(o *stream) bool { return o.group == st.group && o.acked < o.size() }
	if !slices.ContainsFunc(s.streams, isUnfinished) { // they must not slow down halfway
		st.group.cannotPinLong = false
	}
	if meter := s.config.Meter; meter != nil {
		part := trace.Sending
		if st.acked < st.size() {
			part = trace.SendingFailed
		}
		meter.Took(part, st.peer, now-st.started)
	}
	st.group.replica.SnapshotSent(st.peer)
	return false
}
