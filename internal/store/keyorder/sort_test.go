package keyorder

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"testing"
)

func TestSort(t *testing.T) {
	byKey := func(a, b Entry) int { return cmp.Or(cmp.Compare(a.Major, b.Major), cmp.Compare(a.Minor, b.Minor)) }
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 0))
		major, minor := r.Uint64()>>r.IntN(80)<<r.IntN(64), r.Uint32()>>r.IntN(40) // the bits that vary
		all := make([]Entry, r.IntN(1<<r.IntN(13)))
		for i := range all {
			all[i] = Entry{r.Uint64() & major, r.Uint32() & minor, uint32(i)}
		}
		got := slices.Clone(all)
		Sort(got)
		if !slices.IsSortedFunc(got, byKey) {
			t.Fatalf("seed %d: the entries are not sorted", seed)
		}
		slices.SortFunc(got, func(a, b Entry) int { return cmp.Compare(a.Ref, b.Ref) })
		if !slices.Equal(got, all) {
			t.Fatalf("seed %d: the entries have changed", seed)
		}
	}
}
