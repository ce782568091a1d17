package watch

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestPreviousValuesWithoutLoads: a load needs both a lazy follower and background reads. Otherwise Advance reads them.
func TestPreviousValuesWithoutLoads(t *testing.T) {
	for name, change := range map[string]func(*Hub){
		"without background reads": func(h *Hub) { h.background = nil },
		"without a lazy follower":  func(h *Hub) { h.follower = struct{ kv.Follower }{h.follower} },
	} {
		s, _, write := onSlowDisk(t, "a")
		change(s.hub)
		write("a", "1")
		expect(t, name, drain(t, s), "0 @3; PUT a=1/0 2-3 v2 was a=0 2-2 v1")
	}
}

// TestLargeRevisionWithASmallBudget is measured beyond the budget, or its watcher would wait for memory forever.
func TestLargeRevisionWithASmallBudget(t *testing.T) {
	budget := &fakeBudget{all: 2 << 20, left: 2 << 20}
	s := largeDelete(t, budget, allWithValues)
	if got := sizes(s); got != "map[0:compacted at 43]" || s.Stalled() {
		t.Errorf("it delivers %s; stalled is %v", got, s.Stalled())
	}
}
