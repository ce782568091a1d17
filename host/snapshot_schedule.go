package host

import (
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// Snapshots by entry count and by time (CompactionOptions.Entries and Interval). The shard requests them at its ticks,
// because the applier does not run while a group is idle. Both triggers compare the last command with the newest
// snapshot on disk, so they need no stored state, and every other snapshot resets them.

// snapshotSchedule is a group's state for these triggers.
type snapshotSchedule struct {
	// Owned by the shard.
	newest raft.Index    // of the newest snapshot, at the last check
	since  time.Duration // when a command after newest was first seen, or the last request was made; zero: never

	// Owned by the applier.
	writing  bool       // a scheduled snapshot was started after the last outgoing one
	outgoing raft.Index // Applier.outgoing was called with this while that snapshot was being written

	command   atomic.Uint64 // the index of the last applied command
	attempted atomic.Uint64 // the index of the last attempt, or a failed one would be repeated at every tick
	requested atomic.Bool   // the applier has a request; bounds its queue while the state machine blocks
}

// noteApplied records the last command. Other entries do not count, or each election would rewrite an unchanged state.
func (s *snapshotSchedule) noteApplied(es []raft.Entry) {
	for i := len(es) - 1; i >= 0; i-- {
		if es[i].Type == raft.EntryCommand && len(es[i].Data) >= HeaderBytes {
			s.command.Store(uint64(es[i].Index))
			return
		}
	}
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
func (g *Group) scheduleSnapshot(now time.Duration) {
	s, o := &g.schedule, &g.host.config.Compaction
	command := raft.Index(s.command.Load())
	if command <= s.newest || s.requested.Load() || g.compaction.busy.Load() || g.Err() != nil {
		return
	}
	if newest, _ := g.host.snapshots.End(g.id); newest != s.newest {
		if s.newest, s.since = newest, 0; command <= newest {
			return
		}
	}
	if s.since == 0 {
		s.since = now
	}
	entries := command - min(command, max(s.newest, raft.Index(s.attempted.Load())))
	if o.Entries > 0 && uint64(entries) >= o.Entries || o.Interval > 0 && now-s.since >= o.Interval {
		s.since = now
		s.requested.Store(true)
		g.host.applier.put(applyWork{group: g, scheduled: true})
	}
}

// takeScheduled handles a request of scheduleSnapshot.
func (a *Applier) takeScheduled(g *Group) {
	s, c := &g.schedule, &g.compaction
	defer s.requested.Store(false)
	if s.outgoing > 0 { // first, or continuous snapshots would starve a lagging member
		a.outgoing(g, s.outgoing)
	}
	if !g.canPin() {
		return
	}
	newest, _ := g.host.snapshots.End(g.id)
	s.attempted.Store(uint64(g.taken))
	if g.sole == nil {
		// Without this, a member that receives a large snapshot would find the log compacted again each time.
		c.share = c.snapshotSize.Load()
	}
	a.snapshotNow(g, newest+1)
	c.share, s.writing = 0, true
}
