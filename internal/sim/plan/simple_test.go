package plan

import (
	"math/rand/v2"
	"reflect"
	"testing"
)

// TestSimple: each simplification changes its own knobs, and neither other knobs nor the sequence of random draws.
func TestSimple(t *testing.T) {
	draw := func(o Options, seed uint64) (Knobs, uint64) {
		o.Seed = seed
		r := rand.New(rand.NewPCG(seed, 0))
		k := DrawKnobs(o, false, r)
		return k, r.Uint64()
	}
	for _, one := range simplifications {
		changes := 0
		for seed := uint64(1); seed <= 30; seed++ {
			without, err := ParseDecisions(one.name)
			if err != nil {
				t.Fatal(err)
			}
			usual, next := draw(Options{}, seed)
			simpler, again := draw(Options{Without: without}, seed)
			if next != again {
				t.Errorf("without %s the random draws differ", one.name)
			}
			if !reflect.DeepEqual(usual, simpler) {
				changes++
			}
			if one.apply(&usual); !reflect.DeepEqual(usual, simpler) {
				t.Errorf("without %s the knobs are %v", one.name, &simpler)
			}
		}
		if changes == 0 {
			t.Errorf("without %s nothing is simpler", one.name)
		}
	}
}
