package admit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// TestStallEnds: a stream that gets no memory ends with an error, soon if no other stream gets any either.
func TestStallEnds(t *testing.T) {
	for others, want := range map[uint64]time.Duration{0: stallMax, 1: stallTotalMax} {
		synctest.Test(t, func(t *testing.T) {
			var now heap
			m := &WatchMemory{Budget: fakeBudget(&now)}
			s, started := Stall{ClientWatchMemory: m.For(nil)}, time.Now()
			pause, err := s.pause()
			for ; err == nil; pause, err = s.pause() {
				time.Sleep(pause)
				s.served.Add(others)
			}
			if took := time.Since(started); took < want || took > want+time.Second || !etcdapi.IsMemoryError(err) {
				t.Errorf("after %v, want %v: %v", took, want, err)
			}
			if (now.collections > 0) != (others == 0) || now.collections > 5 {
				t.Errorf("%d garbage collections in %v", now.collections, want)
			}
		})
	}
}

// TestWatchersAreBounded: watchers with long keys leave memory for ordinary ones, and those are bounded too.
func TestWatchersAreBounded(t *testing.T) {
	m := (&WatchMemory{Budget: fakeBudget(&heap{})}).For(nil)
	m.Budget.SetCapacity(40 << 20)
	fill := func(key []byte) (n int) {
		for m.AddWatcher(WatcherCost(key, nil)) == nil {
			n++
		}
		return n
	}
	if long, short := fill(make([]byte, 1<<20)), fill([]byte("a")); long != 9 || short < 40_000 {
		t.Errorf("%d long and %d short watchers fit", long, short)
	}
	if err := m.AddWatcher(WatchStreamBytes); !etcdapi.IsMemoryError(err) || m.Watchers.Held() > 40<<20 {
		t.Errorf("%d bytes are taken: %v", m.Watchers.Held(), err)
	}
}

// TestEventsLeaveBudgetForResponses: events never use the whole budget, and a short drop in capacity cancels no
// watcher.
func TestEventsLeaveBudgetForResponses(t *testing.T) {
	m := &WatchMemory{Budget: &Budget{}}
	m.Budget.SetCapacity(30 << 20)
	m.Sample()
	if !m.Take(20<<20) || m.Take(1<<20) || !m.Budget.Take(nil, 10<<20, m.Budget.Capacity()) {
		t.Errorf("events take %d of %d bytes", m.Events.Load(), m.Budget.Held())
	}
	m.Budget.SetCapacity(3 << 20)
	for i := range capacitySamples {
		if m.Capacity() != 20<<20 {
			t.Errorf("%d s after the capacity has dropped, Capacity is %d", i, m.Capacity())
		}
		m.Sample()
	}
	if m.Capacity() != 2<<20 {
		t.Errorf("in the end Capacity is %d", m.Capacity())
	}
}
