package api_test

import (
	"sync"
	"testing"
	"time"
)

// nap is how long a watch sleeps. If a nap lasts longer than awake, the host has stalled.
const nap, awake = 2 * time.Millisecond, 10 * time.Millisecond

// stalls measures for how long this machine had no time for the process. Other programs may have had it, or the
// machine was paused. Tests subtract this time from what they measure.
type stalls struct {
	mu    sync.Mutex
	total time.Duration // until the last look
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
			case <-time.After(nap):
			}
			s.mu.Lock()
			s.total += s.since()
			s.last = time.Now()
			s.mu.Unlock()
		}
	}()
	return s
}

// since returns the time lost since the last look.
func (s *stalls) since() time.Duration { return max(0, time.Since(s.last)-awake) }

// sum returns the time lost since the watch started. It includes what was lost since the last look, because the
// caller may go on before the watch does.
func (s *stalls) sum() time.Duration {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.total + s.since()
}
