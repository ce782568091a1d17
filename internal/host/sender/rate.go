package sender

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// tokenBucket limits the bytes per second that are sent or read.
type tokenBucket struct {
	bytes    int64 // available tokens; negative after an oversized charge
	refilled time.Duration
}

// refill adds the tokens for the time since the last call. The burst is 100 ms of the rate, but at least minBurst.
func (a *tokenBucket) refill(rate, minBurst int64, now time.Duration) {
	elapsed := min(now-a.refilled, time.Second/10)
	a.refilled = now
	a.bytes = min(a.bytes+rate*int64(elapsed)/int64(time.Second), max(rate/10, minBurst))
}

// growthRate measures how fast a counter increases.
type growthRate struct {
	total   uint64 // at the last sample
	sampled time.Duration
	current int64 // bytes per second
}

const (
	growthInterval = 200 * time.Millisecond
	// entryRateFactor is the minimum rate of old entries, as a multiple of the log's growth. Without it a lagging
	// member could never catch up.
	entryRateFactor = 2
	// SnapshotRateFactor is the same for writing and sending a snapshot that a member needs. The log after it is kept
	// until it is as large as the state. A snapshot that arrives later is useless, and so is the next one.
	SnapshotRateFactor = 8
	// snapshotBytesPerSecond is the lowest limit for snapshots, and entryBytesPerSecond for old entries.
	snapshotBytesPerSecond = 16 << 20
	entryBytesPerSecond    = 8 << 20
)

// rate returns the recent increase of total per second, or zero if the last sample is too old.
func (g *growthRate) rate(total uint64, now time.Duration) int64 {
	switch elapsed := now - g.sampled; {
	case elapsed >= 10*growthInterval:
		*g = growthRate{total: total, sampled: now}
	case elapsed >= growthInterval:
		*g = growthRate{total: total, sampled: now, current: int64(float64(total-g.total) / elapsed.Seconds())}
	}
	return g.current
}

// commitPace is the congestion control of snapshots, checkpoints and old entries. The rate grows while the host's
// commits are fast, and is halved when one is slow. That covers whatever the transfer competes for: the network, the
// disk or the CPU.
type commitPace struct {
	used time.Duration // when something was last sent at this rate
	rate int64         // bytes per second; zero if nothing was sent recently
	slow bool          // a commit has been slow, so the rate grows cautiously

	// The current interval.
	started time.Duration
	bytes   int64
	late    bool

	// The entry whose commit is being timed.
	group   Replica // nil if there is none
	entry   raft.Index
	since   time.Duration
	overdue bool
}

const (
	// PaceInterval is how often the rate is adjusted, and checkpoints are checked.
	PaceInterval = 100 * time.Millisecond
	// slowCommit is the commit latency at which the rate is halved.
	slowCommit = 25 * time.Millisecond
	// paceIdle is the idle time, after the last chunk or entry, at which pacing stops.
	paceIdle = 2 * time.Second
	// paceStart is the initial rate. paceMax keeps the token bucket from overflowing.
	paceStart, paceMax = 128 << 20, 16 << 30
)

// use starts or extends pacing.
func (p *commitPace) use(now time.Duration) {
	if p.rate == 0 {
		*p = commitPace{rate: paceStart, started: now}
	}
	p.used = now
}

// update returns the rate, which is zero while nothing is paced.
func (p *commitPace) update(host Host, now time.Duration) int64 {
	if p.rate == 0 || now-p.used > paceIdle {
		*p = commitPace{}
		return 0
	}
	p.observe(host, now)
	p.adjust(now)
	return p.rate
}

// observe times one commit after another. A commit counts as slow only once it has completed: if the quorum needs the
// receiver, nothing commits, and the transfer should be as fast as possible.
func (p *commitPace) observe(host Host, now time.Duration) {
	if p.group != nil && p.group.Err() == nil && p.group.Status().CommitIndex < p.entry {
		p.overdue = now-p.since >= slowCommit
		return
	}
	p.late = p.late || p.overdue
	p.since, p.overdue = now, false
	p.group = host.LastAppended() // the group that catches up may be idle, while the transfer delays others
	if p.group != nil {
		p.entry = p.group.Status().LastIndex
	}
}

// adjust sets the rate at the end of an interval.
func (p *commitPace) adjust(now time.Duration) {
	elapsed := now - p.started
	if elapsed < PaceInterval {
		return
	}
	// Derive the next rate from the measured one. Halving a limit that is far above it would have no effect.
	sent := min(int64(float64(p.bytes)/elapsed.Seconds()), p.rate)
	switch {
	case p.late:
		p.rate, p.slow = sent/2, true
	case p.slow:
		p.rate = max(p.rate, sent+sent/4)
	default:
		p.rate = max(p.rate, 2*sent)
	}
	p.rate = min(max(p.rate, snapshotBytesPerSecond), paceMax)
	p.started, p.bytes, p.late = now, 0, false
}
