package watch

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestSet compares a set with a map, while it grows and shrinks past searchedMax.
func TestSet(t *testing.T) {
	var s set[int]
	want, random, wasIndexed := map[int]bool{}, rand.New(rand.NewPCG(1, 1)), false
	for step := range 5000 {
		switch e := random.IntN(4 * searchedMax); {
		case step%500 == 499:
			s.removeFunc(func(e int) bool { return e%3 != 0 })
			maps.DeleteFunc(want, func(e int, _ bool) bool { return e%3 != 0 })
		case want[e] || random.IntN(4) == 0:
			s.remove(e)
			delete(want, e)
		default:
			s.add(e)
			want[e] = true
		}
		if got := slices.Sorted(slices.Values(s.all)); !slices.Equal(got, slices.Sorted(maps.Keys(want))) {
			t.Fatalf("step %d: got %v, want %v", step, got, want)
		}
		wasIndexed = wasIndexed || s.index != nil
	}
	if !wasIndexed {
		t.Error("a large set was searched")
	}
}
