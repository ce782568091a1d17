package auth

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func (t *table[V]) depth() int {
	if t == nil {
		return 0
	}
	return 1 + max(t.left.depth(), t.right.depth())
}

// TestTable compares each version of a table with a map, once all later versions exist.
func TestTable(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	tables, models := []*table[int]{nil}, []map[string]int{{}}
	for i := range 1000 {
		name, value := fmt.Sprint(random.IntN(100)), random.IntN(3)
		model := maps.Clone(models[i])
		model[name] = value
		tables, models = append(tables, tables[i].with(name, value)), append(models, model)
	}
	for i, got := range tables {
		earlier := max(0, i-1-random.IntN(50))
		var values []int
		var changed []string
		for _, name := range slices.Sorted(maps.Keys(models[i])) {
			want := models[i][name]
			if got.get(name) != want {
				t.Fatalf("version %d: %s is %d, want %d", i, name, got.get(name), want)
			}
			if want != 0 {
				values = append(values, want)
			}
			if want != models[earlier][name] {
				changed = append(changed, name)
			}
		}
		if all := slices.Collect(got.all()); !slices.Equal(all, values) {
			t.Fatalf("version %d has %v, want %v", i, all, values)
		}
		if names := got.appendChanged(nil, tables[earlier]); !slices.Equal(names, changed) {
			t.Fatalf("from version %d to %d, %q have changed, want %q", earlier, i, names, changed)
		}
	}
}

// TestTableIsBalanced: sorted names do not make a list of it.
func TestTableIsBalanced(t *testing.T) {
	var sorted *table[bool]
	for i := range 10_000 {
		sorted = sorted.with(fmt.Sprintf("%05d", i), true)
	}
	if depth := sorted.depth(); depth > 100 {
		t.Errorf("the depth is %d", depth)
	}
}

// TestChangesSkipSharedSubtrees: the shared subtree has a cycle, so entering it would overflow the stack.
func TestChangesSkipSharedSubtrees(t *testing.T) {
	shared := &table[int]{name: "a", value: 1}
	shared.left = shared
	before := &table[int]{name: "b", value: 1, priority: 1, left: shared}
	after := &table[int]{name: "b", value: 2, priority: 1, left: shared}
	if names := after.appendChanged(nil, before); !slices.Equal(names, []string{"b"}) {
		t.Errorf("%q have changed", names)
	}
}
