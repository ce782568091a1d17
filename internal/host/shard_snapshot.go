package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Snapshots by entry count and by time (CompactionOptions.Entries and Interval). The shard requests them at its ticks,
// because the applier does not run while a group is idle. Both triggers compare the last command with the newest
// snapshot on disk, so they need no stored state, and every other snapshot resets them.

// snapshotSchedule is a group's state for these triggers.
type snapshotSchedule struct {
	newest raft.Index    // index of the newest snapshot, at the last check
	since  time.Duration // when a command after newest was first seen, or the last request was made; zero: never
}

// schedulePass is the longest time between two checks of a quiescent group.
const schedulePass = 10 * time.Second

// scheduleSnapshots checks all awake groups, and a few others in turn. It comes after the groups' ticks, so that
// continuous snapshots do not starve a backup.
func (s *Shard) scheduleSnapshots() {
	o := &s.host.config.Compaction
	if o.Entries == 0 && o.Interval == 0 || len(s.groups) == 0 {
		return
	}
	for _, g := range s.awake {
		g.scheduleSnapshot(s.now)
	}
	for range min(len(s.groups), 1+int(time.Duration(len(s.groups))*s.tick/schedulePass)) {
		s.scheduled = (s.scheduled + 1) % len(s.groups)
		s.groups[s.scheduled].scheduleSnapshot(s.now)
	}
}

// scheduleSnapshot requests a snapshot if one is due.
func (g *shardGroup) scheduleSnapshot(now time.Duration) {
	s, status, o := &g.schedule, &g.shared.snapshots, &g.host.config.Compaction
	command := raft.Index(status.command.Load())
	inProgress := status.requested.Load() || status.busy.Load()
	if command <= s.newest || inProgress || g.shared.Err() != nil {
		return
	}
	if newest, _ := g.host.snapshots.End(g.id); newest != s.newest {
		s.newest, s.since = newest, 0
		if command <= newest {
			return
		}
	}
	if s.since == 0 {
		s.since = now
	}
	entries := command - min(command, max(s.newest, raft.Index(status.attempted.Load())))
	dueByCount := o.Entries > 0 && uint64(entries) >= o.Entries
	dueByTime := o.Interval > 0 && now-s.since >= o.Interval
	if dueByCount || dueByTime {
		s.since = now
		status.requested.Store(true)
		g.host.applier.put(applyWork{group: g.shared, scheduled: true})
	}
}

// start implements waiter.
func (t *SnapshotRequest) start(g *shardGroup) { t.tick(g) }

// tick implements waiter. It asks the applier again if the state machine could not take a snapshot the last time.
func (t *SnapshotRequest) tick(g *shardGroup) {
	t.mu.Lock()
	state, closed, err := t.state, t.closed.Load(), t.failed
	if state == requestWaiting {
		t.state = requestRunning
	}
	t.mu.Unlock()
	switch {
	case closed:
		t.complete(ErrClosed)
	case state == requestDone:
		t.complete(err)
	case state == requestWaiting:
		g.host.applier.put(applyWork{group: g.shared, request: t})
	}
}
