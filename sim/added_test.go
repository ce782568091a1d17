package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
)

// TestShrinkAdded: shrinking keeps only the added faults that the failure needs.
func TestShrinkAdded(t *testing.T) {
	long.Test(t)
	o := Options{Seed: 2, Members: 3, Duration: 10 * time.Second, Faults: FaultNone}
	var err error
	if o.Add, err = ParseAdded("power.n1@1s,kill.n2@2s,disk-error.n3@3s,pause.n1@4s"); err != nil {
		t.Fatal(err)
	}
	var s *shrink.Shrunk
	for limit := 8 * time.Second; ; limit *= 4 { // a slow host, or the race detector, needs longer
		if s, err = shrink.Search(o, limit, nil, runPlanted, 1); err != nil {
			t.Fatal(err)
		}
		left := s.Options.Add
		if len(left) <= 2 && slices.Contains(left, o.Add[2]) && s.Before.Faults == 4 && s.After.Faults == len(left) {
			break
		}
		if limit > time.Minute {
			t.Fatalf("shrank %v only to %v: %s", s.Before, s.After, s.Options.Flags("-"))
		}
	}
	if _, _, again := runPlanted(s.Options, plan.Attempt{}); again == nil || again.Error() != s.Violation.Error() {
		t.Errorf("%s fails with %v, and then with %v", s.Options.Flags("-"), s.Violation, again)
	}
}
