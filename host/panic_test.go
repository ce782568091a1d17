package host

import (
	"testing"
	"time"
)

// TestPanicLeavesTheShard: a step that panics in the shard's own goroutine must crash the process. A member that hung
// instead would keep its connections, and would not be restarted.
func TestPanicLeavesTheShard(t *testing.T) {
	s := &Shard{host: &Host{}, tick: time.Second} // without an inbox its first step panics
	left := make(chan any)
	go func() {
		defer func() { left <- recover() }()
		s.run(time.Now())
	}()
	select {
	case r := <-left:
		if r == nil {
			t.Error("no step has panicked")
		}
	case <-time.After(20 * time.Second):
		t.Error("the panic hangs")
	}
}
