package record

import (
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// TestCoverageEmpty: an empty cell is reported, if there were enough runs to fill it.
func TestCoverageEmpty(t *testing.T) {
	var all Coverage
	for s := range all.States {
		all.States[s] = 1
	}
	for f := range all.Pairs {
		for a := range all.Pairs[f] {
			all.Pairs[f][a] = 1
		}
	}
	if names := all.Empty(runsMany); len(names) > 0 {
		t.Errorf("no cell is empty, but %q are reported", names)
	}
	var c Coverage
	if names := c.Empty(runsUsual - 1); len(names) > 0 {
		t.Errorf("after few runs %q are required", names)
	}
	names := c.Empty(runsUsual)
	for _, want := range []string{stateNames[TruncatesBoth], "power x joint", "usurp x start", "power x election"} {
		if !slices.Contains(names, want) {
			t.Errorf("%q is empty, and not among %q", want, names)
		}
	}
	for _, rare := range []string{stateNames[FigureD], stateNames[TornHole], "wipe x save", "wipe x joint"} {
		if slices.Contains(names, rare) {
			t.Errorf("%q is required of %d runs", rare, runsUsual)
		}
	}
	names = c.Empty(runsMany)
	if !slices.Contains(names, stateNames[TornHole]) || slices.Contains(names, "wipe x joint") {
		t.Errorf("after many runs %q are required", names)
	}
	if _, of := c.Reached(); of != int(states)+plan.FaultKinds*int(activities)-2 {
		t.Errorf("there are %d cells", of)
	}
	table := all.String()
	if strings.Count(table, "\n") != int(states)+2+plan.FaultKinds ||
		!strings.Contains(table, activityNames[DoesStart]) {
		t.Errorf("the table is\n%s", table)
	}
}

// TestNames: everything in the table has a name.
func TestNames(t *testing.T) {
	if plan.AllFaults.String() == "" || plan.Faults(1)<<plan.FaultKinds != plan.FaultNone {
		t.Errorf("there are not %d kinds of faults", plan.FaultKinds)
	}
	names := slices.Concat(stateNames[:], activityNames[:], activityMeanings[:])
	for i, name := range names {
		if name == "" || slices.Index(names, name) != i {
			t.Errorf("name %d, %q, is empty or a duplicate", i, name)
		}
	}
}
