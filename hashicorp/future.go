package hashicorp

import (
	"context"
	"sync"
	"time"
)

// future is a raft.ApplyFuture, and so a raft.IndexFuture and a raft.Future.
type future struct {
	once sync.Once
	wait func() // blocks until the fields below are set

	index    uint64
	response any
	err      error
}

func completed(err error) *future { return &future{wait: func() {}, err: err} }

// async runs work in the background, whether or not the caller waits.
func async(work func() (index uint64, err error)) *future {
	f, run := deferred(work)
	go run()
	return f
}

// deferred returns a future, and the function that runs work to complete it.
func deferred(work func() (index uint64, err error)) (f *future, run func()) {
	done := make(chan struct{})
	f = &future{wait: func() { <-done }}
	return f, func() {
		defer close(done)
		f.index, f.err = work()
	}
}

func (f *future) Error() error  { return f.outcome().err }
func (f *future) Index() uint64 { return f.outcome().index }
func (f *future) Response() any { return f.outcome().response }

func (f *future) outcome() *future {
	f.once.Do(f.wait)
	return f
}

// after is time.After for hashicorp/raft's timeouts, where zero means none.
func after(timeout time.Duration) <-chan time.Time {
	if timeout <= 0 {
		return nil
	}
	return time.After(timeout)
}

// pollInterval is the pause in short waits for a condition that has no event.
const pollInterval = 2 * time.Millisecond

// sleep reports whether d has passed before ctx ended.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
