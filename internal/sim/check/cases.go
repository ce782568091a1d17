package check

import "github.com/balsa-raft/balsa/internal/sim/cluster"

var cases = cluster.NewNote[map[string]int]()

// CountCase counts a situation that only one workload reaches, if it holds. Unlike a record.State, it is not public.
func CountCase(w *cluster.World, name string, holds bool) {
	if holds {
		Cases(w)[name]++
	}
}

// Cases returns the counters of CountCase.
func Cases(w *cluster.World) map[string]int {
	counts := cases.Of(w)
	if *counts == nil {
		*counts = map[string]int{}
	}
	return *counts
}
