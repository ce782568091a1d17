package watch

import "testing"

// TestPreviousValuesWithoutLoads: a load needs background reads. Without them, Advance reads the previous values.
func TestPreviousValuesWithoutLoads(t *testing.T) {
	s, _, write := onSlowDisk(t, "a")
	s.hub.background = nil
	write("a", "1")
	expect(t, "without background reads", drain(t, s), "0 @3; PUT a=1/0 2-3 v2 was a=0 2-2 v1")
}

// TestLargeRevisionWithASmallBudget is measured beyond the budget, or its watcher would wait for memory forever.
func TestLargeRevisionWithASmallBudget(t *testing.T) {
	budget := &fakeBudget{all: 2 << 20, left: 2 << 20}
	s := largeDelete(t, budget, allWithValues)
	if got := sizes(s); got != "map[0:compacted at 43]" || s.Stalled() {
		t.Errorf("it delivers %s; stalled is %v", got, s.Stalled())
	}
}
