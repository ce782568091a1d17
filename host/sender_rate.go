package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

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

// commitPace is the congestion control of checkpoints, and of the entries that follow one. The rate grows while the
// group's commits are fast, and is halved when one is slow. That covers whatever the transfer competes for: the
// network, the disk or the CPU.
type commitPace struct {
	group *Group        // nil: no checkpoint was sent recently
	used  time.Duration // when something was last sent at this rate
	rate  int64         // bytes per second
	sent  int64         // bytes per second in the last interval
	slow  bool          // a commit has been slow, so the rate grows cautiously

	// The current interval.
	began time.Duration
	bytes int64
	late  bool

	// The entry whose commit is being timed.
	entry   raft.Index
	since   time.Duration
	overdue bool
}

const (
	paceInterval = 100 * time.Millisecond
	// slowCommit is the commit latency at which the rate is halved.
	slowCommit = 25 * time.Millisecond
	// paceIdle is how long after the last checkpoint or entry the pace ends.
	paceIdle = 2 * time.Second
	// paceStart is the first rate. paceEnd keeps the token bucket from overflowing.
	paceStart, paceEnd = 128 << 20, 16 << 30
	// chunkBytesMax is where a checkpoint's chunks stop growing. A window of larger ones would not fit receiveBytesMax.
	chunkBytesMax = 1 << 20
)

// use starts the pace for a group, or extends it.
func (p *commitPace) use(g *Group, now time.Duration) {
	if p.group != g {
		*p = commitPace{group: g, rate: paceStart, began: now}
	}
	p.used = now
}

// chunkBytes returns the size of a checkpoint's chunks: 5 ms of the measured rate, within least and chunkBytesMax. The
// window then keeps a fast link busy, and does not fill the queues of a slow one.
func (p *commitPace) chunkBytes(least uint64) uint64 {
	return max(least, min(uint64(p.sent)/200, 4*least, chunkBytesMax))
}

// update returns the rate, which is zero while there is no pace.
func (p *commitPace) update(now time.Duration) int64 {
	if p.group == nil || now-p.used > paceIdle {
		*p = commitPace{}
		return 0
	}
	p.group.statusMu.Lock()
	last, committed := p.group.status.LastIndex, p.group.status.CommitIndex
	p.group.statusMu.Unlock()
	p.observe(last, committed, now)
	return p.rate
}

// observe samples the log. A commit counts as slow only once it has happened: if the quorum needs the receiver, none
// does, and the transfer should be as fast as possible.
func (p *commitPace) observe(last, committed raft.Index, now time.Duration) {
	if committed >= p.entry {
		p.late = p.late || p.overdue
		p.entry, p.since, p.overdue = last, now, false
	} else if now-p.since >= slowCommit {
		p.overdue = true
	}
	passed := now - p.began
	if passed < paceInterval {
		return
	}
	// The next rate follows from the measured one. A limit far above that could be halved without any effect.
	p.sent = int64(float64(p.bytes) / passed.Seconds())
	switch sent := min(p.sent, p.rate); {
	case p.late:
		p.rate, p.slow = sent/2, true
	case p.slow:
		p.rate = max(p.rate, sent+sent/4)
	default:
		p.rate = max(p.rate, 2*sent)
	}
	p.rate = min(max(p.rate, snapshotBytesPerSecond), paceEnd)
	p.began, p.bytes, p.late = now, 0, false
}
