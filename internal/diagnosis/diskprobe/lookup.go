package diskprobe

import (
	"sync"
	"time"
)

// lookupWait is how long after its start a Lookup is waited for.
const lookupWait = 200 * time.Millisecond

// Lookup is a singleflight for reading files on behalf of callers that must respond while the disk is stalled.
type Lookup[T any] struct {
	mu       sync.Mutex
	last     T
	done     chan struct{} // nil unless a read is in flight
	deadline time.Time
}

// Get returns the result of read or, if that takes too long, the previous result.
func (l *Lookup[T]) Get(read func() T) T {
	done, deadline := l.start(read)
	select {
	case <-done:
	case <-time.After(time.Until(deadline)):
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.last
}

func (l *Lookup[T]) start(read func() T) (done <-chan struct{}, deadline time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.done == nil {
		l.done, l.deadline = make(chan struct{}), time.Now().Add(lookupWait)
		go func() { l.finish(read()) }()
	}
	return l.done, l.deadline
}

func (l *Lookup[T]) finish(result T) {
	l.mu.Lock()
	defer l.mu.Unlock()
	close(l.done)
	l.last, l.done = result, nil
}
