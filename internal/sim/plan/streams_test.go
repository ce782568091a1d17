package plan

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/loop"
)

// TestStreams: no two purposes share a random stream. Otherwise membership changes would get the same ID.
func TestStreams(t *testing.T) {
	w := loop.NewLoop(1)
	type use struct{ purpose, a, b uint64 }
	drawn := map[uint64]use{}
	for purpose := uint64(OfNemesis); purpose <= OfAdded; purpose++ {
		for a := range uint64(200) {
			for b := range uint64(20) {
				is, first := use{purpose, a, b}, w.Stream(purpose, a, b).Uint64()
				if was, ok := drawn[first]; ok {
					t.Fatalf("%v draws the same as %v", is, was)
				}
				drawn[first] = is
			}
		}
	}
}
