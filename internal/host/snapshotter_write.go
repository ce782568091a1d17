package host

import (
	"cmp"
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/trace"
)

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
	//mutant:later 3 state-machine-synced-after-the-snapshot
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

// pruneBefore returns the index before which snapshots are removed once m is written. The last metadata-only snapshot
// before m is kept: see chooseSnapshot.
func (s *snapshotterGroup) pruneBefore(m snapshot.Meta) raft.Index {
	all := s.host.snapshots.List(m.Group)
	i := slices.IndexFunc(all, func(o snapshot.Meta) bool { return o.Index >= m.Index })
	if m.Small && i > 0 && all[i-1].Small {
		return all[i-1].Index
	}
	return m.Index
}

// releaseCheckpoints has the receiver remove the checkpoints that the snapshot m makes obsolete. The state machine was
// synced at m or later, and the WAL has reached m. resumed is true if it was restored from m, and false if it wrote m.
func (s *snapshotterGroup) releaseCheckpoints(g *Group, m snapshot.Meta, resumed bool) {
	if !s.hasCheckpoints {
		return
	}
	if !resumed {
		m.Index--
	}
	if m.Index > 0 {
		s.host.receiver.Release(g.receiving, m.Index)
	}
}

// sync makes durable what a durable state machine has applied so far.
func (s *snapshotterGroup) sync(g *Group) error {
	if s.durable == nil {
		return nil
	}
	if g.recovery.stateLost.Load() { // nothing was applied, and a sync may delete the last copy of the state
		return nil
	}
	if err := s.durable.Sync(); err != nil {
		return errorf("sync the state machine: %w", err)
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
		counted.pause = throttle(work.group, s.pauseRule(in == s.host.outgoing.Load()))
	}
	// A state machine may ignore the writer's error. The log must not be compacted for a truncated snapshot.
	//mutant:false partial-snapshot-committed
	if err := work.write(&counted); err != nil || counted.err != nil {
		w.Abort()
		return 0, cmp.Or(counted.err, err)
	}
	return counted.n, w.Commit()
}
