package shrink

import "testing"

// TestDrop: drop keeps the needed items, and nothing else.
func TestDrop(t *testing.T) {
	for _, needed := range [][]int{{}, {0}, {99}, {3, 50}, {3, 4, 5, 98}} {
		left := make(map[int]bool)
		var items []int
		for i := range 100 {
			left[i] = true
			items = append(items, i)
		}
		tries := 0
		drop(items, func(some []int) bool {
			tries++
			for _, i := range some {
				for _, n := range needed {
					if i == n {
						return false
					}
				}
			}
			for _, i := range some {
				if !left[i] {
					t.Errorf("%d is left out twice", i)
				}
				delete(left, i)
			}
			return true
		})
		if len(left) != len(needed) || tries > 60 {
			t.Errorf("%v are needed, and %v are left after %d tries", needed, left, tries)
		}
	}
}
