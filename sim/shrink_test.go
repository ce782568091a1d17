package sim

import (
	"runtime"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// runPlanted is a runner that treats a disk error as a failure.
func runPlanted(o Options, a plan.Attempt) (*record.Report, record.Extent, error) {
	a.Planted = true
	return whole.Attempt(o, a, nil)
}

// TestShrink shrinks a run that fails because of one fault: a disk error counts as a failure here.
func TestShrink(t *testing.T) {
	long.Sweep(t)
	o := Options{
		Members: 3, Duration: 20 * time.Second, Faults: FaultDiskError | FaultKill | FaultLoss | FaultPause, Seed: 1,
	}
	var s *shrink.Shrunk
	for tries := 0; ; o.Seed++ {
		r, _, err := runPlanted(o, plan.Attempt{})
		if err == nil || r.Kills < 2 {
			continue
		}
		if s, err = shrink.Search(o, 20*time.Second, nil, runPlanted, runtime.GOMAXPROCS(0)); err != nil {
			t.Fatal(err)
		}
		if s.Violation.Property == record.PlantedProperty && s.After.Faults == 1 && s.After.Kinds == 1 &&
			s.After.Time <= s.Before.Time {
			break
		}
		// Some seeds shrink less: the faulty disk needs the rest of the run to have any work.
		if tries++; tries == 4 {
			t.Fatalf("shrank %v only to %v, %v", s.Before, s.After, s.Violation)
		}
	}
	if s.After.Steps > s.Before.Steps/2 || len(plan.PartsNotSimple(s.Options)) == len(plan.PartsNotSimple(o)) {
		t.Errorf("not simplified: shrank %v to %v: %s", s.Before, s.After, s.Options.Flags("-"))
	}
	if _, _, again := runPlanted(s.Options, plan.Attempt{}); again == nil || again.Error() != s.Violation.Error() {
		t.Errorf("%s fails with %v, and then with %v", s.Options.Flags("-"), s.Violation, again)
	}
	if _, err := whole.Shrink(o, time.Second, nil); err == nil {
		t.Error("Shrink accepts a run that does not fail")
	}
	t.Logf("%v; %v; %s", s.Before, s.After, s.Options.Flags("-"))
}
