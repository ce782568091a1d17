package sim

import (
	"bytes"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// TestTerms: the trace has the terms of the entries that are in a member's log.
func TestTerms(t *testing.T) {
	long.Sweep(t)
	changes := 0
	var lines bytes.Buffer
	run := func(o Options) {
		lines.Reset()
		o.Trace = &lines
		if _, err := whole.Run(o); err != nil {
			t.Fatal(err)
		}
		if _, err := ReadTrace(&lines, func(l TraceLine) error {
			if s := l.Status; s != nil && s.Last >= s.First {
				terms := s.Terms
				rises := slices.IsSortedFunc(terms, func(a, b TraceTerm) int { return int(a.From) - int(b.From) }) &&
					slices.IsSortedFunc(terms, func(a, b TraceTerm) int { return int(a.Term) - int(b.Term) })
				if len(terms) == 0 || terms[0].From != s.First || terms[len(terms)-1].Term != s.LastTerm || !rises {
					t.Fatalf("seed %d: %+v", o.Seed, *s)
				}
				changes += len(terms) - 1
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	for seed := uint64(1); seed <= 2; seed++ {
		run(Options{Seed: seed, Members: 3})
	}
	if changes == 0 {
		t.Error("no log has two terms")
	}
}
