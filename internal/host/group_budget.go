package host

import "sync/atomic"

// budget bounds the total use of a resource that all groups of a host share.
//
// A group may use as much as it leaves free for the others. So a single busy group gets half, and several that are busy
// from the start get equal shares. A group that starts when the budget is nearly exhausted still gets groupBytesMin.
type budget struct {
	max  int64 // zero: there is no bound
	used atomic.Int64
}

// groupBytesMin is the share that every group is guaranteed.
const groupBytesMin = 4 << 10

// allows reports whether a group that already uses the given number of bytes may use more.
func (b *budget) allows(used, more int) bool {
	return b.max == 0 || int64(used)+int64(more) <= max(b.left(), groupBytesMin)
}

// add adjusts the usage by bytes. Without a bound nothing is counted, because all CPUs would contend for the counter.
func (b *budget) add(bytes int) {
	if b.max != 0 {
		b.used.Add(int64(bytes))
	}
}

// left returns the unused budget, which is the most that one group may use.
func (b *budget) left() int64 { return max(0, b.max-b.used.Load()) }
