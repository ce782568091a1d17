package objstore

import (
	"math"
	"math/rand/v2"
	"time"
)

// Scheduler is the clock, the goroutines and the randomness of retried, hedged and prefetched requests. The simulator
// replaces it, so code that has a Scheduler blocks only in Wait and in a Store.
type Scheduler interface {
	// Now is monotonic, unlike the time of an archive.Timeline.
	Now() time.Time
	// Go calls f concurrently.
	Go(f func())
	// AfterFunc is as time.AfterFunc. f must not block.
	AfterFunc(d time.Duration, f func()) Timer
	// Wait returns when the timeout has passed, or one of the channels is closed. Either may be nil.
	Wait(timeout time.Duration, a, b <-chan struct{})
	// Jitter returns a random duration below limit.
	Jitter(limit time.Duration) time.Duration
}

// Timer is as time.Timer.
type Timer interface {
	Reset(d time.Duration) bool
	Stop() bool
}

// Forever is the timeout of a Wait that only a channel ends.
const Forever time.Duration = math.MaxInt64

// GoScheduler is the Scheduler of the Go runtime.
type GoScheduler struct{}

// Now implements Scheduler.
func (GoScheduler) Now() time.Time { return time.Now() }

// Go implements Scheduler.
func (GoScheduler) Go(f func()) { go f() }

// AfterFunc implements Scheduler.
func (GoScheduler) AfterFunc(d time.Duration, f func()) Timer { return time.AfterFunc(d, f) }

// Jitter implements Scheduler.
func (GoScheduler) Jitter(limit time.Duration) time.Duration { return rand.N(limit) }

// Wait implements Scheduler.
func (GoScheduler) Wait(timeout time.Duration, a, b <-chan struct{}) {
	var expired <-chan time.Time
	if timeout != Forever {
		timer := time.NewTimer(timeout)
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case <-expired:
	case <-a:
	case <-b:
	}
}

// Future is the result of a concurrent call.
type Future[V any] struct {
	scheduler Scheduler
	done      chan struct{}
	// The call's results, which are valid once done is closed.
	value V
	err   error
}

// Start calls f concurrently.
func Start[V any](s Scheduler, f func() (V, error)) *Future[V] {
	future := &Future[V]{scheduler: s, done: make(chan struct{})}
	s.Go(func() {
		future.value, future.err = f()
		close(future.done)
	})
	return future
}

// Result waits for the call to return.
func (f *Future[V]) Result() (V, error) {
	f.scheduler.Wait(Forever, f.done, nil)
	return f.value, f.err
}

func (f *Future[V]) isDone() bool {
	select {
	case <-f.done:
		return true
	default:
		return false
	}
}
