package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync"
	"sync/atomic"
	"time"
)

// Runner is the goroutines of an Uploader.
type Runner struct {
	*Uploader
	wake   chan struct{}
	calls  chan func(context.Context) // run between two steps
	cancel context.CancelFunc
	done   chan struct{}

	interrupt   context.CancelFunc // ends the current step, and all later ones
	unreachable atomic.Bool        // the store has not responded during the shutdown
	fullStep    sync.WaitGroup
}

// Start runs an uploader until Stop, or until ctx ends. fulls is a semaphore for the full backups of all groups.
func Start(ctx context.Context, u *Uploader, fulls chan struct{}) *Runner {
	r := &Runner{
		Uploader: u, wake: make(chan struct{}, 1), calls: make(chan func(context.Context)), done: make(chan struct{}),
	}
	ctx, r.cancel = context.WithCancel(ctx)
	var steps context.Context
	steps, r.interrupt = context.WithCancel(ctx)
	go r.run(ctx, steps, fulls)
	return r
}

func (r *Runner) run(ctx, steps context.Context, fulls chan struct{}) {
	defer close(r.done)
	defer r.fullStep.Wait()
	busy := make(chan struct{}, 1)
	ticker := time.NewTicker(r.options.LogInterval)
	defer ticker.Stop()
	var polls <-chan time.Time
	if r.options.LogInterval > pollMax {
		polls = time.Tick(pollMax)
	}
	for step := r.StepLog; ; {
		if steps.Err() == nil {
			step(steps)
		}
		if reason, audit := r.due(); len(busy) == 0 && (reason != "" || audit) && steps.Err() == nil {
			busy <- struct{}{}
			r.fullStep.Go(func() { r.runFull(ctx, fulls); <-busy })
		}
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
			step = r.StepLog
		case <-r.wake:
			step = r.StepLog
		case <-polls:
			step = r.stepPoll
		case call := <-r.calls:
			call(ctx)
			step = func(context.Context) {}
		}
	}
}

// stepPoll keeps a long LogInterval from delaying objections, and the end of the wait for them.
func (r *Runner) stepPoll(ctx context.Context) {
	switch c, _ := r.snapshot(); r.observeTerm() {
	case 0:
	case c.term:
		if !r.options.Quiet {
			r.poll(ctx) // the next StepLog reports an error
		}
	default:
		r.StepLog(ctx)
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

// ErrNotLeader is the error of FullNow on any other member.
var ErrNotLeader = errors.New("this member is not the leader, which takes the backups")

// checkInterval is how often a caller checks whether the uploader has done what it waits for.
const checkInterval = 100 * time.Millisecond

// FullNow takes a full backup that has all that is committed. It fails if a restore would not take it by default.
func (r *Runner) FullNow(ctx context.Context) error {
	term := r.source.Leads()
	if term == 0 || !r.confirm(ctx, term) {
		return cmp.Or(ctx.Err(), ErrNotLeader)
	}
	var request, failures uint64
	r.update(func() { r.requested++; request, failures = r.requested, r.status.Failures })
	r.Wake()
	for {
		select {
		case <-time.After(checkInterval):
		case <-ctx.Done():
			return ctx.Err()
		case <-r.done:
			return ErrNotLeader
		}
		if done, err := r.outcome(request, failures); r.source.Leads() != term {
			return ErrNotLeader
		} else if done {
			return err
		}
	}
}

// outcome returns the result of a request for a full backup, which was made after so many failures.
func (u *Uploader) outcome(request, failures uint64) (done bool, _ error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	switch {
	case u.served < request:
		return !u.backingUp && u.logErr != nil && u.status.Failures > failures, u.logErr
	case u.fullErr == nil && u.conflict.displaced:
		return true, fmt.Errorf("the backup is complete, but %w", u.conflict.err)
	}
	return true, u.fullErr
}

// How long a shutdown waits for the store's first response, for a later one, and in all.
const firstResponseMax, nextResponseMax, flushTimeMax = 2 * time.Second, 5 * time.Second, 20 * time.Second

// Settle waits while the cluster's leader starts to archive. A member calls it before it leaves the quorum.
func (r *Runner) Settle() {
	for start, starting := time.Now(), true; starting && time.Since(start) < flushTimeMax/2; {
		result := make(chan bool, 1)
		if !r.await(flushTimeMax/2, func(ctx context.Context) { result <- r.isStarting(ctx) }) {
			return
		}
		if starting = <-result; starting {
			r.Wake()
			time.Sleep(checkInterval)
		}
	}
}

// Flush archives what this member has applied, and ends its uploads.
func (r *Runner) Flush() {
	r.interrupt() // a step may be waiting for a quorum that has left
	finished := !r.unreachable.Load() && r.await(flushTimeMax, func(ctx context.Context) {
		if c, _ := r.snapshot(); !c.isRestorable() {
			r.fullStep.Wait()
		}
		if err := r.Finish(ctx); err != nil && ctx.Err() == nil {
			r.options.Logger.Warn("failed to archive the last entries before the shutdown", "error", err)
		}
	})
	if !finished {
		r.options.Logger.Warn("timed out archiving the last entries before the shutdown")
	}
}

// await runs call on the goroutine of StepLog, and reports whether it has returned. It gives up on a silent store.
func (r *Runner) await(limit time.Duration, call func(context.Context)) bool {
	calls, done, end := r.calls, make(chan struct{}), time.After(limit)
	responses, silence := r.archive.responses(), time.NewTimer(firstResponseMax)
	defer silence.Stop()
	for {
		select {
		case calls <- func(ctx context.Context) { call(ctx); close(done) }:
			calls = nil
		case <-silence.C:
			if r.archive.responses() == responses {
				r.unreachable.Store(!r.confirming.Load())
				return false
			}
			responses = r.archive.responses()
			silence.Reset(nextResponseMax)
		case <-done:
			return true
		case <-end:
			return false
		case <-r.done:
			return false
		}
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
