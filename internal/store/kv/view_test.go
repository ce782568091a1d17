package kv

import (
	"testing"
	"time"
)

// TestPinnedBeforeTheLockIsGivenUp: a long read releases the lock in its middle. A compaction that then gets the
// lock frees everything that no read has pinned. So the read must pin what it needs before it releases the lock.
// Otherwise the keys that it has not reached yet would be missing from its response.
func TestPinnedBeforeTheLockIsGivenUp(t *testing.T) {
	s := newStore()
	read := s.begin()
	s.pins.mu.Lock() // the read can pin nothing yet
	goesOn, compaction := make(chan struct{}), make(chan struct{})
	go func() {
		read.pause()
		close(goesOn)
	}()
	go func() {
		s.mu.Lock()
		close(compaction)
		s.mu.Unlock()
	}()
	select {
	case <-compaction:
		t.Error("a compaction has the lock, and the read has pinned nothing")
	case <-time.After(50 * time.Millisecond): // it would take microseconds
	}
	s.pins.mu.Unlock()
	<-goesOn
	<-compaction
	read.end()
}
