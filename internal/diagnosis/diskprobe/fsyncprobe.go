package diskprobe

import (
	"context"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

const (
	// probeWait is how long a caller waits for a probe. It then gets the latency so far.
	probeWait = 700 * time.Millisecond
	// probeCacheTTL is how long a result is cached.
	probeCacheTTL = 3 * time.Second
)

// Fsync measures the WAL's disk with a few writes to a file that has no name. Without it a slow disk would go
// unnoticed until clients write. It runs only when a report is requested.
type Fsync struct {
	Dir string // the data directory

	mu      sync.Mutex
	started time.Time
	ended   time.Time       // zero while a probe runs
	took    []time.Duration // the latency of each fsync so far
	done    chan struct{}
}

// Latency returns the result of a recent probe, or none if the file system does not support probes.
func (p *Fsync) Latency(ctx context.Context) diagnosis.Latency {
	done, left := p.start()
	select {
	case <-done:
	case <-time.After(left):
	case <-ctx.Done():
		return diagnosis.Latency{}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	l := diagnosis.Latency{Count: diagnosis.SamplesMin}
	switch {
	case p.ended.IsZero():
		l.Mean, l.Unfinished = p.soFar()
		l.P50, l.P99 = l.Mean, l.Mean
	case len(p.took) > diagnosis.SamplesMin:
		took := slices.Sorted(slices.Values(p.took[1:])) // the first fsync also allocated the block
		for _, d := range took {
			l.Mean += d / time.Duration(len(took))
		}
		l.P50, l.P99 = took[len(took)/2], took[len(took)-1]
	default:
		return diagnosis.Latency{}
	}
	return l
}

// soFar returns the mean of a running probe, and the age of its current fsync if that is overdue.
func (p *Fsync) soFar() (mean, unfinished time.Duration) {
	var finished time.Duration
	for _, d := range p.took {
		finished += d
	}
	elapsed, n := time.Since(p.started), time.Duration(len(p.took))
	isOverdue := n == 0 || elapsed-finished > max(probeWait/2, 2*finished/n)
	if isOverdue {
		return elapsed / (n + 1), elapsed - finished
	}
	return finished / n, 0
}

// start starts a probe unless one runs or has just ended. Nothing waits for its goroutine: the disk may hang.
func (p *Fsync) start() (done <-chan struct{}, wait time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.done == nil || !p.ended.IsZero() && time.Since(p.ended) > probeCacheTTL {
		p.started, p.ended, p.took, p.done = time.Now(), time.Time{}, nil, make(chan struct{})
		go p.run()
	}
	return p.done, probeWait - time.Since(p.started)
}

func (p *Fsync) run() {
	timeFsyncs(filepath.Join(p.Dir, datadir.WALDir), diagnosis.SamplesMin+1, func(took time.Duration) {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.took = append(p.took, took)
	})
	p.mu.Lock()
	defer p.mu.Unlock()
	p.ended = time.Now()
	close(p.done)
}
