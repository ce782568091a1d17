package host

import "sync/atomic"

// budget bounds the total use of a resource that all groups of a host share.
//
// A group can use as much as it leaves free for the others. So a single busy group gets half, and several that are busy
// from the start get equal shares. One that comes when nearly everything is taken still gets groupBytesMin.
type budget struct {
	max  int64 // zero: there is no bound
	used atomic.Int64
}

// groupBytesMin is what a group can have in any case.
const groupBytesMin = 4 << 10

// allows reports whether a group that has so much can take more.
func (b *budget) allows(has, more int) bool {
	return b.max == 0 || int64(has)+int64(more) <= max(b.left(), groupBytesMin)
}

// add records that a group uses so many bytes more. Without a bound nothing is counted: all CPUs would contend for it.
func (b *budget) add(bytes int) {
	if b.max != 0 {
		b.used.Add(int64(bytes))
	}
}

// left is how much a single group can have.
func (b *budget) left() int64 { return max(0, b.max-b.used.Load()) }

// limitUncommitted bounds what the group's core may hold as a leader that is not committed yet. Called by the shard.
func (g *Group) limitUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		g.raft.LimitUncommitted(uint64(b.left()))
	}
}

// countUncommitted updates the budget with what the core holds now. Called by the shard.
func (g *Group) countUncommitted() {
	if b := &g.host.uncommitted; b.max != 0 {
		now := int64(g.raft.Uncommitted())
		b.used.Add(now - g.uncommitted)
		g.uncommitted = now
	}
}
