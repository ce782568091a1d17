package host

import "time"

// tokenBucket limits the bytes per second that are sent or read.
type tokenBucket struct {
	bytes    int64 // available now; negative after a piece that was larger
	refilled time.Duration
}

// refill adds the tokens for the time since the last call. The burst is the bytes of 100 ms, or least if that is more.
func (a *tokenBucket) refill(rate, least int64, now time.Duration) {
	passed := min(now-a.refilled, time.Second/10)
	a.refilled = now
	a.bytes = min(a.bytes+rate*int64(passed)/int64(time.Second), max(rate/10, least))
}

// growthRate measures how fast a counter increases.
type growthRate struct {
	total   uint64 // at the last sample
	sampled time.Duration
	current int64 // bytes per second
}

const (
	growthInterval = 200 * time.Millisecond
	// growthLead is how many times faster than the log grows old entries are sent, at least. Otherwise a member
	// that lacks them could never catch up.
	growthLead = 2
	// snapshotLead is the same for making a snapshot that a member needs, and for sending it. The log after it is kept
	// until it is as large as the state. A snapshot that arrives later is of no use, and so is the next one.
	snapshotLead = 8
	// snapshotBytesPerSecond is how fast snapshots are sent while the log grows slowly.
	snapshotBytesPerSecond = 16 << 20
)

// rate returns the recent increase of total per second, or zero if the last sample is too old.
func (g *growthRate) rate(total uint64, now time.Duration) int64 {
	switch passed := now - g.sampled; {
	case passed >= 10*growthInterval:
		*g = growthRate{total: total, sampled: now}
	case passed >= growthInterval:
		*g = growthRate{total: total, sampled: now, current: int64(float64(total-g.total) / passed.Seconds())}
	}
	return g.current
}
