package member

import (
	"context"
	"errors"
	"time"

	"github.com/balsa-raft/balsa/kv"
)

// Automatic compaction discards old revisions, as in etcd: those older than a period, or all but the last N. Only the
// leader compacts, but every member samples its revision over time, so that a new leader knows which are old. A member
// that has just started has no samples, and keeps everything until the period has passed.

const (
	// revisionsInterval is how often the revisions are counted, if the last N are kept.
	revisionsInterval = 5 * time.Minute
	// compactIntervalMax is the longest time between two compactions, if there are old revisions.
	compactIntervalMax = time.Hour
	// samplesMax is about how many revisions are noted with their times.
	samplesMax = 1000
	// sampleIntervalMin keeps a tiny period from wasting CPU.
	sampleIntervalMin = 10 * time.Millisecond
)

// compactor decides when to compact, and at which revision. It has no clock: see step.
type compactor struct {
	period time.Duration // revisions that are younger are kept
	keep   int64         // how many revisions to keep, if period is 0

	now       time.Duration // the time that has counted in all steps
	clock     time.Duration // what the clock showed at the last step
	seen      []sample      // with a period: the newest that is older, and all since
	done      int64         // the revision of the last compaction
	compacted time.Duration // when that was
}

// sample is the revision that this member had at a time.
type sample struct {
	at       time.Duration
	revision int64
}

// newCompactor returns nil if nothing is to be compacted.
func newCompactor(config Config) *compactor {
	if config.CompactionPeriod <= 0 && config.CompactionRevisions <= 0 {
		return nil
	}
	return &compactor{period: config.CompactionPeriod, keep: config.CompactionRevisions}
}

// interval is how often step is to be called.
func (c *compactor) interval() time.Duration {
	if c.period == 0 {
		return revisionsInterval
	}
	return max(min(c.period, compactIntervalMax)/10, c.period/samplesMax, sampleIntervalMin)
}

// step takes the clock's time and the current revision. It returns the revision to compact at, or 0.
//
// A clock jump counts as at most one interval. Otherwise all revisions would be old at once after the host was
// suspended.
func (c *compactor) step(clock time.Duration, revision int64) int64 {
	c.now += min(max(0, clock-c.clock), c.interval())
	c.clock = clock
	to := revision - c.keep
	if c.period > 0 {
		to = c.old(revision)
	}
	if to <= max(0, c.done) {
		return 0
	}
	return to
}

// old samples the revision. If a compaction is due it returns the newest revision that is older than the period,
// otherwise 0.
func (c *compactor) old(revision int64) int64 {
	c.seen = append(c.seen, sample{c.now, revision})
	for len(c.seen) > 1 && c.seen[1].at <= c.now-c.period {
		c.seen = c.seen[1:]
	}
	if c.seen[0].at > c.now-c.period || c.now-c.compacted < min(c.period, compactIntervalMax) {
		return 0
	}
	return c.seen[0].revision
}

// compactedAt records that the revision which step returned has been compacted.
func (c *compactor) compactedAt(revision int64) { c.done, c.compacted = revision, c.now }

// compactOld runs automatic compaction while this member is the leader.
func (s *Member) compactOld(ctx context.Context) {
	c := newCompactor(s.Config)
	if c == nil {
		return
	}
	started := time.Now() // time.Since goes by the monotonic clock
	ticker := time.NewTicker(c.interval())
	defer ticker.Stop()
	for {
		current, compacted := s.Store.Revision()
		if to := c.step(time.Since(started), current); to > 0 && s.isLeader() {
			if to <= compacted || s.Compact(ctx, to) {
				c.compactedAt(to)
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
	}
}

// Compact reports whether everything before the revision is compacted. If it is not, the next step tries again.
func (s *Member) Compact(ctx context.Context, revision int64) bool {
	waiting, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	result, err := s.Node.Propose(waiting, kv.Command{Compact: &kv.CompactRequest{Revision: revision}})
	if err == nil {
		err = result.Value.Err
	}
	switch {
	case errors.Is(err, kv.ErrCompacted): // by a client, such as Kubernetes
		return true
	case err != nil:
		s.Config.Logger.Debug("automatic compaction failed; will retry", "revision", revision, "error", err)
		return false
	}
	s.Config.Logger.Info("automatic compaction", "revision", revision)
	return true
}

const (
	// trimEvery is how often the store is asked whether a compaction has left something to free.
	trimEvery = 200 * time.Millisecond
	// trimPause is the pause after each part that is freed, in which readers and writers have the store for
	// themselves.
	trimPause = time.Millisecond
)

// trimStore frees the memory of what compactions have made superfluous. Without it, that would wait for the next
// writes.
func (s *Member) trimStore(ctx context.Context) {
	for pause := trimEvery; ; {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
		if pause = trimEvery; s.Store.Trim() {
			pause = trimPause
		}
	}
}
