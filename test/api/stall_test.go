package api_test

import (
	"sync"
	"testing"
	"time"
)

// The stall detector sleeps for stallPoll. If that takes longer than stallMin, the host has stalled.
const stallPoll, stallMin = 2 * time.Millisecond, 10 * time.Millisecond

// stalls measures how long the process was not scheduled, because the host was busy or paused. Tests subtract this time
// from their measurements.
type stalls struct {
	mu    sync.Mutex
	total time.Duration // up to the last poll
	last  time.Time
}

func watchStalls(t *testing.T) *stalls {
	s, stop := &stalls{last: time.Now()}, make(chan struct{})
	t.Cleanup(func() { close(stop) })
	go func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(stallPoll):
			}
			s.mu.Lock()
			s.total += s.since()
			s.last = time.Now()
			s.mu.Unlock()
		}
	}()
	return s
}

// since returns the stall time since the last poll.
func (s *stalls) since() time.Duration { return max(0, time.Since(s.last)-stallMin) }

// sum returns the total stall time. It includes the time since the last poll, because the caller may resume before the
// polling goroutine does.
func (s *stalls) sum() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total + s.since()
}
