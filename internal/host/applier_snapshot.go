package host

import (
	"cmp"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// compact takes a snapshot if one is due. i and t are the index and term of the last applied entry.
func (g *applierGroup) compact(i raft.Index, t raft.Term) {
	if g.features.KeepsAlone != nil && g.compaction.dueSmall() && g.pinSmall(i, t) {
		return
	}
	if g.compaction.due() {
		g.pin(i, t, false)
	}
}

// pin captures the current state, at index i and term t, and has the snapshotter write it. An outgoing snapshot is for
// other members.
func (g *applierGroup) pin(i raft.Index, t raft.Term, outgoing bool) error {
	g.deleteStoredResults()
	write, err := g.machine.Snapshot()
	if err != nil {
		g.host.logger.Warn("failed to take snapshot; the log is not compacted",
			"group", uint64(g.id), "index", uint64(i), "error", err)
		g.shared.notify(NoticeSnapshotTaken, i, err)
		if !outgoing { // outgoing snapshots are requested repeatedly, and would postpone compaction forever
			g.compaction.postpone()
		}
		return err
	}
	write = directory.WithSessions(g.sessions.Pin(), write)
	meta := snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.appliedConfig}
	meta.Compressed = g.host.config.Compaction.Compress
	work := snapshotWork{group: g.shared, meta: meta, write: write, outgoing: outgoing}
	if outgoing {
		g.noteOutgoing(i)
		g.shared.snapshots.busy.Store(true)
	} else {
		work.retention.upTo = g.compaction.quota
		work.compact = g.compaction.start()
	}
	g.host.snapshotter.put(work)
	return nil
}

// canPin reports whether a snapshot can be taken: the state machine is at the last processed entry, and no other
// snapshot is being written.
func (g *applierGroup) canPin() bool {
	//mutant:true 2 snapshot-of-lost-state
	return g.processed >= g.resumeIndex && !g.shared.recovery.stateLost.Load() && !g.shared.snapshots.busy.Load()
}

// takeOutgoing takes a full snapshot for other members, at minIndex or later.
func (g *applierGroup) takeOutgoing(minIndex raft.Index) {
	g.deferredOutgoing = 0
	if g.wroteScheduled && g.shared.snapshots.busy.Load() {
		g.deferredOutgoing = minIndex
		return
	}
	g.wroteScheduled = false
	if g.canPin() && g.processed >= minIndex {
		g.pin(g.processed, g.lastTerm(), true)
	}
}

// noteOutgoing records that a peer will continue from entry i. An earlier index that is still in the log is kept too:
// a snapshot for one member and a checkpoint for another can be in flight together.
func (g *applierGroup) noteOutgoing(i raft.Index) {
	if g.outgoingAt[0] < g.shared.Status().FirstIndex {
		g.outgoingAt[0] = g.outgoingAt[1]
	}
	g.outgoingAt[1] = i
}

// snapshotNow takes a snapshot immediately, if minIndex is applied. If nothing was applied since the last snapshot, the
// new one has the same index. Replacing a corrupt snapshot depends on that: the group may be unable to commit until a
// lagging member has received it.
func (g *applierGroup) snapshotNow(minIndex raft.Index) {
	if !g.canPin() || g.processed < minIndex {
		return
	}
	i, t := g.processed, g.lastTerm()
	pinned := g.features.KeepsAlone != nil && g.pinSmall(i, t)
	if !pinned {
		g.pin(i, t, false)
	}
}

// takeScheduled handles a request of scheduleSnapshot.
func (g *applierGroup) takeScheduled() {
	s, c := &g.shared.snapshots, &g.compaction
	defer s.requested.Store(false)
	//mutant:later 5 scheduled-snapshots-starve-a-member
	if g.deferredOutgoing > 0 { // first, or continuous snapshots would starve a lagging member
		g.takeOutgoing(g.deferredOutgoing)
	}
	if !g.canPin() {
		return
	}
	newest, _ := g.host.snapshots.End(g.id)
	s.attempted.Store(uint64(g.processed))
	if g.features.KeepsAlone == nil {
		// Without this, a member that receives a large snapshot would find the log compacted again each time.
		c.quota = s.size.Load()
	}
	g.snapshotNow(newest + 1)
	c.quota, g.wroteScheduled = 0, true
}

// compactToQuota takes a snapshot of the current state, and has the log before it compacted.
func (g *applierGroup) compactToQuota(quota int64) {
	defer g.shared.snapshots.quotaPending.Store(false)
	if g.processed > 0 && g.canPin() {
		g.compaction.setQuota(g.processed, quota)
		g.snapshotNow(1)
	}
}

// pinSmall requests a metadata-only snapshot at the last applied entry, i of term t. It reports false if the state
// machine wants a full one, or only a full one is possible.
func (g *applierGroup) pinSmall(i raft.Index, t raft.Term) bool {
	stateBytes, yes := g.features.KeepsAlone()
	if !yes {
		g.compaction.declined = g.compaction.total
		return false
	}
	g.compaction.setSmallInterval(stateBytes)
	if !g.hasPosition {
		// The state machine was restored, and its applied index is unknown until it applies a command.
		if !g.canSendNewest() { // a peer would wait for that command, which may need the peer for a quorum
			return false
		}
		if g.compaction.quota == 1 && g.host.corruption.Load() != nil { // the repair would wait too
			return false
		}
		g.compaction.postpone()
		return true
	}
	g.deleteStoredResults()
	c := &g.compaction
	keep := retention{upTo: cmp.Or(c.quota, max(c.options.LogBytes, stateBytes)), after: g.outgoingAt}
	previous, _ := g.host.snapshots.End(g.id)
	g.host.snapshotter.put(snapshotWork{
		group:     g.shared,
		meta:      snapshot.Meta{Group: g.id, Index: i, Term: t, Configuration: g.appliedConfig, Small: true},
		write:     directory.WithSessions(g.sessions.Pin(), g.position.Write),
		compact:   g.compaction.startSmall(previous),
		retention: keep,
	})
	return true
}

// canSendNewest reports whether the newest snapshot is neither known to be corrupt nor of a previous cluster.
func (g *applierGroup) canSendNewest() bool {
	m, _, err := g.host.snapshots.Latest(g.id)
	if err != nil {
		return false
	}
	file, err := g.host.snapshots.Stream(m)
	if err != nil {
		return false
	}
	defer file.Close()
	return !file.HasPreviousID()
}
