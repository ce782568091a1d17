package host

import "github.com/balsa-raft/balsa/raft"

// compaction decides when a group's log is compacted, and up to where.
type compaction struct {
	options  *CompactionOptions
	status   *snapshotStatus
	total    int64  // bytes of entries applied since start
	since    int64  // total at the last snapshot
	declined int64  // total when KeepsAlone last declined a metadata-only snapshot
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
	interval := min(c.options.LogBytes, max(c.small, smallLogBytes))
	return c.total-max(c.since, c.declined) >= interval && !c.status.busy.Load()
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
