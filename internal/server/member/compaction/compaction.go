package compaction

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Automatic compaction discards old revisions, as in etcd: those older than a period, or all but the last N. Only the
// leader compacts, but every member samples its revision over time, so that a new leader knows which are old. The
// samples survive a restart: see ages.go.

const (
	// revisionsInterval is how often revision-based compaction runs.
	revisionsInterval = 5 * time.Minute
	// compactIntervalMax is the longest time between two compactions, if there are old revisions.
	compactIntervalMax = time.Hour
	// samplesMax is the approximate number of revision samples kept. Frequent restarts can double it.
	samplesMax = 1000
	// sampleIntervalMin keeps a tiny period from wasting CPU.
	sampleIntervalMin = 10 * time.Millisecond
)

// compactor decides when to compact, and at which revision. It has no clock: see step.
type compactor struct {
	period time.Duration // the retention period
	keep   int64         // how many revisions to keep, if period is 0

	now          time.Duration // the time for which the member has run, excluding clock jumps
	clock        time.Duration // the clock reading at the last step
	samples      []sample      // with a period: the newest sample older than it, and all later ones
	lastRevision int64         // the revision of the last compaction
	lastTime     time.Duration // the time of the last compaction
}

// sample is the revision that this member had at a time.
type sample struct {
	at       time.Duration
	revision int64
}

// newCompactor returns nil if automatic compaction is disabled.
func newCompactor(config *settings.Settings) *compactor {
	if config.CompactionPeriod <= 0 && config.CompactionRevisions <= 0 {
		return nil
	}
	return &compactor{period: config.CompactionPeriod, keep: config.CompactionRevisions}
}

// interval returns how often to call step.
func (c *compactor) interval() time.Duration {
	if c.period == 0 {
		return revisionsInterval
	}
	return max(min(c.period, compactIntervalMax)/10, c.period/samplesMax, sampleIntervalMin)
}

// advance takes the clock's time. A jump counts as at most one interval, or all revisions would be old at once when a
// suspended host resumes.
func (c *compactor) advance(clock time.Duration) {
	c.now += min(max(0, clock-c.clock), c.interval())
	c.clock = clock
}

// step takes the clock's time and the current revision. It returns the revision to compact at, or 0.
func (c *compactor) step(clock time.Duration, revision int64) int64 {
	c.advance(clock)
	to := revision - c.keep
	if c.period > 0 {
		to = c.expiredRevision(revision)
	}
	if to <= max(0, c.lastRevision) {
		return 0
	}
	return to
}

// expiredRevision samples the revision. If a compaction is due it returns the newest revision that is older than the
// period, otherwise 0.
func (c *compactor) expiredRevision(revision int64) int64 {
	// Each start takes a step, so without the spacing a crash loop would add samples without bound.
	n := len(c.samples)
	if n == 0 || revision > c.samples[n-1].revision && c.now-c.samples[n-1].at >= c.interval()/2 {
		c.samples = append(c.samples, sample{c.now, revision})
	}
	for len(c.samples) > 1 && c.samples[1].at <= c.now-c.period {
		c.samples = c.samples[1:]
	}
	if c.samples[0].at > c.now-c.period || c.now-c.lastTime < min(c.period, compactIntervalMax) {
		return 0
	}
	return c.samples[0].revision
}

// compactedAt records that the revision which step returned has been compacted.
func (c *compactor) compactedAt(revision int64) { c.lastRevision, c.lastTime = revision, c.now }

// autoCompact runs automatic compaction while this member is the leader.
func (s *Manager) autoCompact(ctx context.Context) {
	c := newCompactor(s.Settings)
	if c == nil {
		return
	}
	file := s.resume(c)
	started := time.Now() // time.Since uses the monotonic clock
	step := func() {
		current, compacted := s.Store.Revision()
		if to := c.step(time.Since(started), current); to > 0 && s.View.IsLeader() {
			if to <= compacted || s.Compact(ctx, to) {
				c.compactedAt(to)
			}
		}
	}
	save := func() {
		c.advance(time.Since(started))
		_, compacted := s.Store.Revision()
		file.save(c.ages(compacted))
	}
	ticker, saveTimer := time.NewTicker(c.interval()), time.NewTimer(saveIntervalMin)
	defer ticker.Stop()
	defer saveTimer.Stop()
	step()
	for {
		select {
		case <-ticker.C:
			step()
		case <-saveTimer.C:
			save()
			// The pauses double, so a crash loses at most half of a short run.
			saveTimer.Reset(max(min(time.Since(started), c.interval()), saveIntervalMin))
		case <-ctx.Done():
			save()
			file.close()
			return
		}
	}
}

// Compact compacts at the revision, and reports whether it is now compacted. If not, the next step retries.
func (s *Manager) Compact(ctx context.Context, revision int64) bool {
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
		s.Logger.Debug("automatic compaction failed; will retry", "revision", revision, "error", err)
		return false
	}
	s.Logger.Info("automatic compaction", "revision", revision)
	return true
}

const (
	// trimInterval is how often the store is polled for memory to free after a compaction.
	trimInterval = 200 * time.Millisecond
	// trimPause is the pause after each freed batch, which yields the store to readers and writers.
	trimPause = time.Millisecond
)

// trimStore frees the memory of compacted revisions. Otherwise it would be freed only by later writes.
func (s *Manager) trimStore(ctx context.Context) {
	for pause := trimInterval; ; {
		if !wakeup.Sleep(ctx, pause) {
			return
		}
		if pause = wakeup.Until(trimInterval); s.Store.Trim() {
			pause = trimPause
		}
	}
}

// AwaitTrimmed waits until this member has freed what a compaction at the revision has made obsolete. A large one takes
// longer than the request timeout, so only the client's deadline applies.
func (s *Manager) AwaitTrimmed(ctx context.Context, revision int64) error {
	for !s.Store.TrimTo(revision) {
		select {
		case <-time.After(trimPause):
		case <-s.stopped:
			return rpctypes.ErrGRPCStopped
		case <-ctx.Done():
			return etcdapi.ContextError(ctx)
		}
	}
	return nil
}

// IsAutomatic reports whether automatic compaction is enabled.
func (s *Manager) IsAutomatic() bool { return newCompactor(s.Settings) != nil }
