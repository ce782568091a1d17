package host

import (
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// CompactionOptions control when the log is compacted. The zero value selects the defaults.
type CompactionOptions struct {
	// LogBytes is the minimum growth of the log between two snapshots; 64 MiB by default. If the last snapshot was
	// larger, its size counts instead. So a large state is not rewritten for a few commands, and the log never grows
	// much beyond the state (§5.1.2). Metadata-only snapshots come after 8 MiB at the latest: see SoleKeeper.
	LogBytes int64
	// TailBytes is how much of the log before a snapshot is kept; 16 MiB by default. A member that was away
	// briefly then needs no snapshot.
	TailBytes int64
	// TailEntries, if set, is how many of the last entries are kept in any case.
	TailEntries uint64
	// ChunkBytes is how much of a snapshot one message carries; 256 KiB by default.
	ChunkBytes int
	// BytesPerSecond limits the rate at which snapshots are sent. By default it is 16 MiB, or eight times the growth of
	// the log if that is more.
	BytesPerSecond int64
	// EntryBytesPerSecond limits the rate at which old entries are read for lagging members; 8 MiB by default. If the
	// log itself grows more than half as fast, the limit is twice its growth.
	EntryBytesPerSecond int64
	// SharedTimes bounds the WAL of all groups on disk to about this multiple of LogBytes; by default there is no
	// bound. To stay within it, the groups with the largest logs take snapshots early, and keep no tail: see wal.go.
	SharedTimes int64
	// Entries, if set, also triggers a snapshot once a command is that many entries after the newest one.
	Entries uint64
	// Interval, if set, also triggers a snapshot that long after the first command that is not in the newest one.
	Interval time.Duration
	// Compress compresses the full snapshots that this member writes.
	Compress bool
}

func (o CompactionOptions) sharedBytes() int64 { return o.SharedTimes * o.LogBytes }

func (o CompactionOptions) withDefaults() CompactionOptions {
	if o.LogBytes == 0 {
		o.LogBytes = 64 << 20
	}
	if o.TailBytes == 0 {
		o.TailBytes = 16 << 20
	}
	if o.ChunkBytes == 0 {
		o.ChunkBytes = 256 << 10
	}
	if o.EntryBytesPerSecond == 0 {
		o.EntryBytesPerSecond = 8 << 20
	}
	return o
}

// compaction decides when a group's log is compacted, and up to where.
type compaction struct {
	options  *CompactionOptions
	status   *snapshotStatus
	total    int64  // bytes of entries applied since start
	since    int64  // total at the last snapshot
	declined int64  // total when a SoleKeeper last declined a metadata-only snapshot
	small    int64  // log bytes between two metadata-only snapshots; zero: smallLogBytes
	marks    []mark // log positions, TailBytes/8 apart, back to the start of the tail
	quota    int64  // log bytes that the group may keep, for the next snapshot only; zero: the default
}

type mark struct {
	index raft.Index
	total int64
}

// count accounts for applied entries.
func (c *compaction) count(es []raft.Entry) {
	for i := range es {
		c.total += int64(es[i].Size())
	}
	if n := len(c.marks); n == 0 || c.total-c.marks[n-1].total >= c.options.TailBytes/8 {
		c.marks = append(c.marks, mark{index: es[len(es)-1].Index, total: c.total})
		for len(c.marks) > 1 && c.total-c.marks[1].total >= c.options.TailBytes {
			c.marks = c.marks[1:]
		}
	}
}

// smallLogBytes is the log between two metadata-only snapshots of a small state, unless LogBytes is less. A shorter
// interval would not shrink the WAL, which is freed in whole segments.
const smallLogBytes = 8 << 20

// smallLogShare is that interval as a fraction of a large state, up to LogBytes. Each Sync makes a state machine flush
// early, which adds to its compaction work.
const smallLogShare = 4

// dueSmall reports whether a metadata-only snapshot is due.
func (c *compaction) dueSmall() bool {
	return c.total-max(c.since, c.declined) >= min(c.options.LogBytes, max(c.small, smallLogBytes)) && !c.status.busy.Load()
}

// setSmallInterval sets the interval of metadata-only snapshots for the size of a state.
func (c *compaction) setSmallInterval(stateBytes int64) {
	c.small = min(max(stateBytes/smallLogShare, smallLogBytes), c.options.LogBytes)
}

// due reports whether it is time for a snapshot.
func (c *compaction) due() bool {
	return c.total-c.since >= max(c.options.LogBytes, c.status.size.Load()) && !c.status.busy.Load()
}

// start starts a snapshot. It returns the index up to which the log can be compacted once the snapshot is written, or
// zero if the whole log is tail.
func (c *compaction) start() raft.Index {
	c.status.busy.Store(true)
	c.since, c.quota = c.total, 0
	if len(c.marks) > 0 && c.total-c.marks[0].total >= c.options.TailBytes {
		return c.marks[0].index
	}
	return 0
}

// startSmall is start for a metadata-only snapshot. If those are further apart than usual, the tail reaches back to the
// previous one: see chooseSnapshot. It is no longer than that, because startup reads the whole log.
func (c *compaction) startSmall(previous raft.Index) raft.Index {
	if c.small <= smallLogBytes || c.quota > 0 {
		return c.start()
	}
	return min(c.start(), previous)
}

// setQuota makes the next snapshot, at index i, compact the log without a tail. Entries that a peer still needs are
// retained as long as the group's log is smaller than quota.
func (c *compaction) setQuota(i raft.Index, quota int64) {
	c.quota = quota
	c.marks = []mark{{index: i, total: c.total - c.options.TailBytes}}
}

// postpone is called when no snapshot could be taken. The next attempt follows a full interval later.
func (c *compaction) postpone() { c.since = c.total }

// restart resets the counts when a snapshot has replaced the log.
func (c *compaction) restart() { c.since, c.marks = c.total, nil }

// done is called by the snapshotter when a snapshot is written, or with size zero when it has failed.
func (s *snapshotStatus) done(size int64) {
	if size > 0 {
		s.size.Store(size)
	}
	s.busy.Store(false)
}

// CompactSoon requests a snapshot of the current state and then a log compaction, however short the log is. It does not
// wait. It does nothing if such a snapshot exists, or one is being written.
func (g *Group) CompactSoon() {
	if newest, ok, _ := g.host.snapshots.Latest(g.id); ok && newest.Index >= g.Executed() {
		return
	}
	g.host.applier.put(applyWork{group: g, compact: true})
}

// Snapshots by entry count and by time (CompactionOptions.Entries and Interval). The shard requests them at its ticks,
// because the applier does not run while a group is idle. Both triggers compare the last command with the newest
// snapshot on disk, so they need no stored state, and every other snapshot resets them.

// snapshotSchedule is a group's state for these triggers.
type snapshotSchedule struct {
	newest raft.Index    // index of the newest snapshot, at the last check
	since  time.Duration // when a command after newest was first seen, or the last request was made; zero: never
}

// snapshotStatus is what the parts know of each other's work on a group's snapshots.
type snapshotStatus struct {
	busy         atomic.Bool  // a snapshot is being written
	size         atomic.Int64 // of the last snapshot
	quotaPending atomic.Bool  // the applier has yet to handle a request from the preparer: see preparer_limit.go

	// For scheduled snapshots: see shard_snapshot.go.
	command   atomic.Uint64 // the index of the last applied command
	attempted atomic.Uint64 // the index of the last attempt, or a failed one would be repeated at every tick
	requested atomic.Bool   // the applier has a request; bounds its queue while the state machine blocks
}

// noteApplied records the last command. Other entries do not count, or each election would rewrite an unchanged state.
func (s *snapshotStatus) noteApplied(es []raft.Entry) {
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

// takeScheduled handles a request of scheduleSnapshot.
func (g *applierGroup) takeScheduled() {
	s, c := &g.shared.snapshots, &g.compaction
	defer s.requested.Store(false)
	if g.deferredOutgoing > 0 { // first, or continuous snapshots would starve a lagging member
		g.takeOutgoing(g.deferredOutgoing)
	}
	if !g.canPin() {
		return
	}
	newest, _ := g.host.snapshots.End(g.id)
	s.attempted.Store(uint64(g.processed))
	if g.sole == nil {
		// Without this, a member that receives a large snapshot would find the log compacted again each time.
		c.quota = s.size.Load()
	}
	g.snapshotNow(newest + 1)
	c.quota, g.wroteScheduled = 0, true
}
