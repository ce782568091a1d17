package host

import (
	"cmp"
	"errors"
	"io"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/host/internal/sender"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/trace"
)

// Snapshotter is the pool of workers that write snapshots of the states that the applier has pinned.
type Snapshotter struct {
	pool *queue.Pool[snapshotWork]
	// throttle returns the function that pauses between two pieces of a snapshot, and fails once the group has stopped.
	// If throttle is nil, there are no pauses.
	throttle func(*Group) func() error

	copies copies
}

// snapshottersMax bounds the snapshots that are written concurrently. A state machine that blocks while it writes
// occupies one worker.
const snapshottersMax = 16

func newSnapshotter() *Snapshotter {
	return &Snapshotter{pool: queue.NewPool(func(w *snapshotWork) { w.group.snapshotter.do(w) }, snapshottersMax)}
}

func (s *Snapshotter) put(work snapshotWork) { s.pool.Put(&work.group.toSnapshot, work) }

type snapshotWork struct {
	group     *Group
	meta      snapshot.Meta
	write     func(io.Writer) error // nil: the snapshot exists, and the state machine continues from it
	compact   raft.Index            // the log can be compacted up to this index afterwards; zero: no compaction
	retention retention             // see Group.compact
	outgoing  bool                  // it is for other members
	request   *Taking               // a caller waits for it: see snapshot_request.go

	checkpoint *checkpointWork // instead of a snapshot: the state machine is synced, and the applier continues

	barrier bool // see group_leave.go
}

// Step writes the queued snapshots. It reports whether there is more to do.
func (s *Snapshotter) Step() (more bool) { return s.pool.Step() }

// snapshotterGroup writes the snapshots of one group. One of the snapshotter's workers at a time calls its methods.
type snapshotterGroup struct {
	host           *Host
	durable        syncer // nil unless the state machine stores its state on disk
	hasCheckpoints bool
	lastErr        error // why the last local snapshot was not written
}

// syncer is the only method of a Durable that may run concurrently with the applier.
type syncer interface{ Sync() error }

// do implements worker.
func (s *snapshotterGroup) do(work *snapshotWork) {
	if work.barrier {
		s.host.sender.Barrier(work.group.sending)
		return
	}
	if err := work.group.Err(); err != nil {
		work.abort(err)
		return
	}
	s.write(work)
}

func (s *snapshotterGroup) write(work *snapshotWork) {
	g, m := work.group, work.meta
	switch {
	case work.outgoing:
		s.writeOutgoing(work)
		return
	case work.request != nil:
		s.finishRequest(work)
		return
	}
	hasState := !g.recovery.stateLost.Load() // otherwise the sync does nothing
	// Sync before the snapshot exists. Once the snapshot is the newest, a durable state machine's own state counts only
	// if it is at least as new.
	//mutant:skip compaction-before-state-machine-sync
	//mutant:false state-machine-sync-error-ignored
	if err := s.sync(g); err != nil {
		s.lastErr = err
		work.abort(err)
		s.host.shard.inbox.Put(input{kind: inputFailed, group: g, err: err}, 0, 0)
		return
	}
	if work.checkpoint != nil {
		s.host.applier.put(applyWork{group: g, checkpoint: work.checkpoint})
		return
	}
	if work.write == nil {
		s.host.repairs.MirrorSnapshot(g.id)
		s.pruneSnapshots(g, s.pruneBefore(m))
		if hasState {
			s.releaseCheckpoints(g, m, true)
		}
		return
	}
	s.writeLocal(work)
}

// writeLocal writes a snapshot for this member, and then has the log compacted.
func (s *snapshotterGroup) writeLocal(work *snapshotWork) {
	g, m := work.group, work.meta
	start := s.host.now()
	size, err := s.store(s.host.snapshots, m, work)
	if err == nil {
		s.host.tookSince(trace.Snapshotting, 0, start)
	} else if last, _ := s.host.snapshots.End(g.id); errors.Is(err, snapshot.ErrExists) && last == m.Index {
		err = nil // nothing was applied since that snapshot, and the log can still be compacted up to it
	}
	s.lastErr = err
	if err != nil || m.Small {
		g.snapshots.done(0)
	} else {
		g.snapshots.done(size)
	}
	if errors.Is(err, ErrClosed) {
		return
	}
	g.notify(NoticeSnapshotTaken, m.Index, err)
	if err != nil {
		s.host.logger.Warn("failed to write snapshot; the log is not compacted",
			"group", uint64(g.id), "index", uint64(m.Index), "error", err)
		return
	}
	s.host.logger.Debug("wrote snapshot", "group", uint64(g.id), "index", uint64(m.Index), "bytes", size)
	s.host.repairs.MirrorSnapshot(g.id)
	in := input{kind: inputSnapshotted, group: g, compact: work.compact, retention: work.retention}
	s.host.shard.inbox.Put(in, 0, 0)
	s.pruneSnapshots(g, s.pruneBefore(m))
	s.releaseCheckpoints(g, m, false)
}

// writeOutgoing writes a snapshot for members that need compacted entries.
func (s *snapshotterGroup) writeOutgoing(work *snapshotWork) {
	g, m := work.group, work.meta
	s.host.logger.Info("taking a full snapshot for lagging members",
		"group", uint64(g.id), "index", uint64(m.Index))
	size, err := s.store(s.host.outgoing.Load(), m, work)
	if err != nil {
		size = 0
	}
	g.snapshots.done(size)
	switch {
	case errors.Is(err, ErrClosed):
	case err != nil:
		s.host.logger.Warn("failed to write a full snapshot for lagging members; will retry",
			"group", uint64(g.id), "index", uint64(m.Index), "error", err)
	default:
		s.host.sender.AddOutgoing(g.sending, m)
	}
}

// pruneSnapshots removes a group's snapshots before an entry.
func (s *snapshotterGroup) pruneSnapshots(g *Group, before raft.Index) {
	if err := s.host.snapshots.Prune(g.id, before); err != nil {
		s.host.logger.Warn("failed to remove old snapshots", "group", uint64(g.id), "error", err)
	}
}

// abort lets the state machine release the state that it has pinned.
func (w *snapshotWork) abort(err error) {
	if w.write != nil {
		w.write(directory.FailingWriter{Err: err})
		w.group.snapshots.done(0)
	}
}

// close aborts all queued snapshots.
func (s *Snapshotter) close() {
	for l, work := s.pool.Take(); l != nil; l, work = s.pool.Take() {
		for i := range work {
			work[i].abort(ErrClosed)
		}
	}
}

// interrupted returns ErrClosed if the snapshot is no longer needed.
func (w *snapshotWork) interrupted() error {
	if w.group.Err() != nil || w.request != nil && w.request.closed.Load() {
		return ErrClosed
	}
	return nil
}

// store writes a snapshot and makes it durable. It fails with ErrClosed if it is interrupted.
func (s *snapshotterGroup) store(in *snapshot.Store, m snapshot.Meta, work *snapshotWork) (size int64, err error) {
	w, err := in.Create(m)
	if err != nil {
		return 0, errors.Join(err, work.write(directory.FailingWriter{Err: err}))
	}
	counted := throttledWriter{w: w, interrupted: work.interrupted}
	if throttle := s.host.snapshotter.throttle; throttle != nil {
		counted.pause = throttle(work.group)
		if in == s.host.outgoing.Load() {
			counted.pause = s.whileAhead(counted.pause)
		}
	}
	// A state machine may ignore the writer's error. The log must not be compacted for a truncated snapshot.
	//mutant:false partial-snapshot-committed
	if err := work.write(&counted); err != nil || counted.err != nil {
		w.Abort()
		return 0, cmp.Or(counted.err, err)
	}
	return counted.n, w.Commit()
}

// whileAhead skips the pause after a piece unless the snapshot is written SnapshotRateFactor times as fast as the log
// grows.
func (s *snapshotterGroup) whileAhead(pause func() error) func() error {
	appended := &s.host.appended
	allowed := appended.Load()
	return func() error {
		allowed += pieceBytes / sender.SnapshotRateFactor
		if appended.Load() > allowed {
			return nil
		}
		return pause()
	}
}

// pieceBytes is how much of a snapshot is written between two pauses.
const pieceBytes = 256 << 10

// throttledWriter counts the bytes written, and pauses after each piece.
type throttledWriter struct {
	w        io.Writer
	n        int64
	pause    func() error
	pausedAt int64 // n at the last pause

	interrupted func() error
	err         error // from interrupted or pause; all further writes fail with it
}

func (p *throttledWriter) Write(b []byte) (written int, err error) {
	for len(b) > 0 && err == nil {
		p.err = cmp.Or(p.err, p.interrupted())
		if p.err == nil && p.n-p.pausedAt >= pieceBytes && p.pause != nil {
			p.err, p.pausedAt = p.pause(), p.n
		}
		if p.err != nil {
			return written, p.err
		}
		var n int
		n, err = p.w.Write(b[:min(len(b), pieceBytes)])
		p.n += int64(n)
		written += n
		b = b[n:]
	}
	return written, err
}
