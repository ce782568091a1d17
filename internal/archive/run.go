package archive

import (
	"context"
	"iter"
	"sync"
	"time"
)

// Runner is the goroutines of an Uploader.
type Runner struct {
	*Uploader
	wake    chan struct{}
	flushes chan chan struct{}
	cancel  context.CancelFunc
	done    chan struct{}
}

// Start runs an uploader until Stop, or until ctx ends. fulls is a semaphore for the full backups of all groups.
func Start(ctx context.Context, u *Uploader, fulls chan struct{}) *Runner {
	ctx, cancel := context.WithCancel(ctx)
	r := &Runner{u, make(chan struct{}, 1), make(chan chan struct{}), cancel, make(chan struct{})}
	go r.run(ctx, fulls)
	return r
}

func (r *Runner) run(ctx context.Context, fulls chan struct{}) {
	defer close(r.done)
	var running sync.WaitGroup
	defer running.Wait()
	busy := make(chan struct{}, 1)
	ticker := time.NewTicker(r.options.LogInterval)
	defer ticker.Stop()
	for {
		r.StepLog(ctx)
		if len(busy) == 0 && r.fullReason() != "" {
			busy <- struct{}{}
			running.Go(func() { r.runFull(ctx, fulls); <-busy })
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-r.wake:
		case done := <-r.flushes:
			if c, _ := r.snapshot(); !c.isRestorable() {
				running.Wait()
			}
			r.report(ctx, "archive the log", &r.logErr, r.ship(ctx))
			close(done)
		}
	}
}

func (r *Runner) runFull(ctx context.Context, fulls chan struct{}) {
	select {
	case fulls <- struct{}{}:
		r.StepFull(ctx)
		<-fulls
	case <-ctx.Done():
	}
}

// Wake has a new leader continue the archive at once.
func (r *Runner) Wake() {
	if r.source.Leads() == 0 { // a step as a follower would drop the cursor that Flush needs after a transfer
		return
	}
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// flushTimeMax bounds how long an unreachable store delays a shutdown.
const flushTimeMax = 2 * time.Second

// Flush archives what is applied, if this member is or just was the leader.
func (r *Runner) Flush() {
	if c, _ := r.snapshot(); c.term == 0 && r.source.Leads() == 0 {
		return
	}
	flushes, done, timeout := r.flushes, make(chan struct{}), time.After(flushTimeMax)
	for {
		select {
		case flushes <- done:
			flushes = nil
			continue
		case <-timeout:
			r.options.Logger.Warn("timed out archiving the last entries before the shutdown")
		case <-done:
		case <-r.done:
		}
		return
	}
}

// Stop interrupts the uploads, and waits until the state machine and the store are no longer in use.
func (r *Runner) Stop() {
	r.cancel()
	<-r.done
}

// How many objects are downloaded ahead of their use.
const (
	partsAhead = 2
	smallAhead = 8
)

type fetched[V any] struct {
	value V
	err   error
}

// prefetch yields the result of fetch for each key, in order. If concurrent, up to ahead calls are in flight.
func prefetch[K, V any](
	ctx context.Context, concurrent bool, ahead int, keys []K, fetch func(context.Context, K) (V, error),
) iter.Seq2[K, fetched[V]] {
	return func(yield func(K, fetched[V]) bool) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, cancel := context.WithCancel(ctx)
		defer cancel()
		start, window := running.Go, ahead
		if !concurrent {
			start, window = func(f func()) { f() }, 0
		}
		var queue []chan fetched[V]
		for i, key := range keys {
			for _, next := range keys[i+len(queue) : min(len(keys), i+1+window)] {
				result := make(chan fetched[V], 1)
				queue = append(queue, result)
				start(func() {
					value, err := fetch(ctx, next)
					result <- fetched[V]{value, err}
				})
			}
			if !yield(key, <-queue[0]) {
				return
			}
			queue = queue[1:]
		}
	}
}

// Timeouts is a Store whose requests have deadlines. Without them one lost response would stop the backups.
type Timeouts struct{ Store }

const (
	requestTimeMax = 10 * time.Second // then a Put or Delete is retried
	transferRate   = 128 << 10        // bytes per second that an upload is allowed on top
	downloadMax    = 2 * time.Minute  // then a Get is retried
)

// Put implements Store.
func (t Timeouts) Put(ctx context.Context, name string, data []byte) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeMax+time.Duration(len(data)/transferRate)*time.Second)
	defer cancel()
	return t.Store.Put(ctx, name, data)
}

// Get implements Store.
func (t Timeouts) Get(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadMax)
	defer cancel()
	return t.Store.Get(ctx, name)
}

// List implements Store. A listing can take hundreds of requests.
func (t Timeouts) List(ctx context.Context, prefix, after string) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*downloadMax)
	defer cancel()
	return t.Store.List(ctx, prefix, after)
}

// Delete implements Store.
func (t Timeouts) Delete(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeMax)
	defer cancel()
	return t.Store.Delete(ctx, name)
}
