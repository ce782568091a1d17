package timeline

import (
	"context"
	"log/slog"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/cputime"
	"github.com/balsa-raft/balsa/vfs"
)

// Config configures a Recorder.
type Config struct {
	ID            uint64
	Name, Version string
	FS            vfs.FS // contains Dir
	Dir           string // the data directory
	Logger        *slog.Logger
	Totals        func() Totals // must not block
}

// Size is the size of the store and the free disk space at one moment. DiskFreeBytes is zero if it is unknown.
type Size struct {
	At                        time.Time
	StoreBytes, DiskFreeBytes int64
}

// Recorder keeps one member's history. It is safe for concurrent use, and no method except Run waits for the disk.
type Recorder struct {
	config  Config
	file    storage // nil in memory
	started time.Time
	wake    chan struct{} // signaled when an event is waiting to be written

	mu      sync.Mutex
	tiers   tiers
	pending []byte // records that are in tiers, but not yet in the file
	dropped bool   // pending has overflowed

	// These cover only the current process.
	samples  []*sample
	last     reading       // where the next sample starts
	pause    time.Duration // the longest pause in the current sample
	lastBeat time.Time
	size     Size
}

// closeTimeout is how long a shutdown waits for the last write.
const closeTimeout = 2 * time.Second

// New returns a recorder. It does not touch the disk before Run.
func New(config Config) *Recorder {
	r := &Recorder{config: config, started: time.Now(), wake: make(chan struct{}, 1)}
	r.last.at, r.last.cpu = r.started, cputime.Used()
	r.file = diskFile{config.FS, filepath.Join(config.Dir, fileName)}
	return r
}

// Run records until ctx ends, and then records a Stop with the text that stopReason returns. The caller closes ready
// once the start has succeeded.
func (r *Recorder) Run(ctx context.Context, ready <-chan struct{}, stopReason func() string) {
	stop, written := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(written)
		r.persist(ready, stop)
	}()
	(&sampler{Recorder: r}).run(ctx)
	r.Record(Event{Kind: Stop, Text: stopReason()})
	close(stop)
	select {
	case <-written:
	case <-time.After(closeTimeout):
	}
}

// Record adds an event. At defaults to now, and Member to this member.
func (r *Recorder) Record(e Event) {
	e = r.completed(e)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tiers.addEvent(e)
	r.queue(appendEvent(nil, e))
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

func (r *Recorder) completed(e Event) Event {
	if e.At.IsZero() {
		e.At = time.Now()
	}
	if e.Member == 0 {
		e.Member, e.Name = r.config.ID, r.config.Name
	}
	e.At = e.At.UTC().Truncate(time.Millisecond)
	return truncated(e)
}

// SetSize sets the sizes for the following points. The sampler does not ask the store, which a hung disk can block.
func (r *Recorder) SetSize(storeBytes, diskFreeBytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.size = Size{StoreBytes: storeBytes, DiskFreeBytes: diskFreeBytes}
}

// Window returns the aggregate of the last d of this process, up to now. It consists of whole samples, so its Span can
// be longer than d. It covers at most 12 minutes.
func (r *Recorder) Window(d time.Duration) Window {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := r.read()
	open := now.since(&r.last)
	open.pause = r.pause
	if !r.lastBeat.IsZero() { // right after a pause, the sampler may not have run yet
		open.pause = max(open.pause, now.at.Sub(r.lastBeat)-beatInterval)
	}
	samples := []*sample{open}
	for i, span := len(r.samples)-1, open.span; i >= 0 && span < d; i-- {
		samples, span = append(samples, r.samples[i]), span+r.samples[i].span
	}
	return aggregate(samples...)
}

// Sizes returns the sizes of the last d, across restarts, oldest first: one per minute, followed by the fine tier.
func (r *Recorder) Sizes(d time.Duration) (sizes []Size) {
	r.mu.Lock()
	defer r.mu.Unlock()
	now := time.Now()
	from, before := now.Add(-d).UnixMilli(), now.UnixMilli()+1
	for _, tier := range [][]point{r.tiers.fine, r.tiers.minutes} {
		for _, p := range slices.Backward(tier) {
			if p.at >= from && p.at < before { // this also skips points that a clock jump has put out of order
				before = p.at
				sizes = append(sizes, Size{time.UnixMilli(p.at), p.values[colStoreBytes], p.values[colDiskFreeBytes]})
			}
		}
	}
	slices.Reverse(sizes)
	return sizes
}

// Events returns the events that ended at or after since, across restarts, oldest first.
func (r *Recorder) Events(since time.Time) []Event {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tiers.eventsSince(since)
}

func (r *Recorder) read() reading { return reading{r.config.Totals(), time.Now(), cputime.Used()} }

// queue adds a record for the writer. The caller holds mu.
func (r *Recorder) queue(record []byte) {
	if len(r.pending)+len(record) > pendingBytesMax {
		r.dropped = true
		return
	}
	r.pending = append(r.pending, record...)
}

// restore puts the history of earlier runs before that of this one, and records the start between them.
func (r *Recorder) restore(past tiers) {
	var records []byte
	crash := Event{At: past.lastAlive, Kind: Crash}
	if past.running {
		if gap := r.started.Sub(past.lastAlive); past.isIdle() && gap > flushInterval {
			crash.Duration = min(gap, idleFlushInterval)
		}
		records = appendEvent(records, r.completed(crash))
	}
	start := Event{At: r.started, Kind: Start, Text: r.config.Version}
	downtime := r.started.Sub(past.lastAlive) - crash.Duration // more could report an outage that never happened
	isUnknown := past.lastAlive.IsZero() || crash.Duration > 0 && downtime == 0
	if !isUnknown {
		start.Duration = max(downtime, time.Millisecond)
	}
	records = appendEvent(records, r.completed(start))
	r.mu.Lock()
	defer r.mu.Unlock()
	r.pending = append(records, r.pending...)
	past.replay(r.pending)
	r.tiers = past
}

// unwritten returns the records to append or, if the caller asks for it or records were dropped, a whole file.
func (r *Recorder) unwritten(rewrite bool) (data []byte, whole bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if data, whole = r.pending, rewrite || r.dropped; whole {
		data = r.tiers.encode()
	}
	r.pending, r.dropped = nil, false
	return data, whole
}
