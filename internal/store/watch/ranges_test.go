package watch

import (
	"math/rand"
	"slices"
	"testing"
)

// TestRanges adds and removes random ranges, and compares what each key finds with a list.
func TestRanges(t *testing.T) {
	const letters = "abcdefghijklmnopqrstuvwxyz"
	for seed := range int64(100) {
		random := rand.New(rand.NewSource(seed))
		var tree ranges[int64]
		var list []*watcher
		for step := range 120 {
			if i := random.Intn(len(list) + 1); i < len(list) && (step >= 80 || random.Intn(3) == 0) {
				tree.remove(list[i].key, list[i].end, list[i].single, list[i].id)
				list = slices.Delete(list, i, i+1)
			} else {
				start := random.Intn(len(letters))
				w := &watcher{id: random.Int63n(3), interest: new(interest)}
				w.key, w.single = letters[start:start+1], random.Intn(5) == 0
				if end := start + 1 + random.Intn(1+random.Intn(12)); end < len(letters) && !w.single {
					w.end = letters[end : end+1]
				}
				tree.add(w.key, w.end, w.single, w.id)
				list = append(list, w)
			}
			for _, letter := range letters {
				var got, want [3]int
				tree.visit(string(letter), func(id int64) { got[id]++ })
				for _, w := range list {
					if w.covers(string(letter)) {
						want[w.id]++
					}
				}
				if got != want || tree.len != len(list) {
					t.Fatalf("seed %d, step %d: %c finds %v, want %v", seed, step, letter, got, want)
				}
			}
		}
		for _, w := range list {
			tree.remove(w.key, w.end, w.single, w.id)
		}
		if tree.root != nil || len(tree.keys) > 0 {
			t.Fatalf("seed %d: ranges without a watcher are left", seed)
		}
	}
}
