package reports

import (
	"context"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/diagnosis/diskprobe"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	sampleInterval = time.Second
	// loadPeriod is how long the clients' requests are counted for one measurement.
	loadPeriod = 4 * time.Second
	// compactionRecent covers three of Kubernetes' compaction intervals.
	compactionRecent = 15 * time.Minute
)

// sampler keeps the recent measurements that a Report needs.
type sampler struct {
	started time.Time
	commits commitTimes
	old     oldBytes
	work    ownWork
	probe   diskprobe.Fsync

	condition diskprobe.Lookup[condition.Kind]
	evidence  diskprobe.Lookup[float64]

	mu          sync.Mutex
	compacted   int64
	compactedAt time.Time
}

func newSampler(dir string, st part.Store, start func(func())) *sampler {
	return &sampler{
		started: diagnosis.Now(), old: oldBytes{store: st, start: start}, probe: diskprobe.Fsync{Dir: dir},
		work: ownWork{store: st},
	}
}

func (s *Reporter) sampleForReports(ctx context.Context) {
	defer s.sampler.old.stop()
	for measured := time.Now(); ; {
		_, compacted := s.Store.Revision()
		status := s.Node.Status()
		s.sampler.commits.add(status)
		s.sampler.addCompacted(compacted)
		s.sampler.work.sample()
		s.Backups.Observe(status)
		s.Backups.RefreshRanges(ctx)
		if period := time.Since(measured); period >= loadPeriod-sampleInterval/2 {
			measured = time.Now()
			s.Clients.MeasureLoad(period, s.RecentKeys.BusiestPrefixes(period))
		}
		if !wakeup.Wait(ctx, sampleInterval) {
			return
		}
	}
}

func (s *sampler) addCompacted(compacted int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if compacted > s.compacted { // also after a start, when the time of the last compaction is unknown
		s.compacted, s.compactedAt = compacted, time.Now()
	}
}

func (s *sampler) compactedRecently() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.compacted > 0 && time.Since(s.compactedAt) < compactionRecent
}

const (
	// oldBytesWait is how long a report waits for a scan. A later report gets the result of a longer one.
	oldBytesWait = 300 * time.Millisecond
	// A result is cached for oldBytesCacheFactor times the duration of its scan, which bounds the CPU that scans use.
	oldBytesCacheFactor = 50
	oldBytesCacheMin    = 2 * time.Second
)

// oldBytes counts what a compaction would free: on demand, and in the background.
type oldBytes struct {
	store part.Store
	start func(func())

	mu        sync.Mutex
	bytes     int64
	compacted int64 // the compact revision at the start of the scan that counted bytes
	until     time.Time
	scanned   chan struct{} // nil unless a scan is running; closed at its end
	cancel    context.CancelFunc
	stopped   bool
}

// get returns the newest count since the given compaction, or zero.
func (o *oldBytes) get(ctx context.Context, compacted int64) int64 {
	if scanned := o.refresh(compacted); scanned != nil {
		select {
		case <-scanned:
		case <-time.After(oldBytesWait):
		case <-ctx.Done():
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.compacted != compacted {
		return 0
	}
	return o.bytes
}

// refresh starts a scan if one is due, and returns its channel.
func (o *oldBytes) refresh(compacted int64) <-chan struct{} {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.scanned != nil || o.stopped || time.Now().Before(o.until) {
		return nil
	}
	ctx, cancel := context.WithCancel(context.Background())
	o.scanned, o.cancel = make(chan struct{}), cancel
	o.start(func() {
		defer cancel()
		started, bytes := time.Now(), int64(0)
		WeighKeys(ctx, o.store, "", "", func(w kv.Weight) { bytes += w.Old })
		o.mu.Lock()
		defer o.mu.Unlock()
		close(o.scanned)
		o.bytes, o.compacted, o.scanned = bytes, compacted, nil
		o.until = time.Now().Add(max(oldBytesCacheMin, oldBytesCacheFactor*time.Since(started)))
	})
	return o.scanned
}

func (o *oldBytes) stop() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.stopped = true; o.cancel != nil {
		o.cancel()
	}
}
