package fault

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/plan"
)

// TestSteps checks that each fault has everything that doc.go lists for a new one.
func TestSteps(t *testing.T) {
	if plan.Faults(1)<<plan.FaultKinds != plan.FaultNone {
		t.Fatal("internal/sim/plan/faults.go: each constant needs a row in KindsOfFaults, in the same order")
	}
	// These have no injector: the network drops, delays and reorders messages, and a power loss tears sectors.
	const noInjector = plan.FaultLoss | plan.FaultDelay | plan.FaultReorder | plan.FaultTear
	for f := plan.FaultPower; f < plan.FaultNone; f <<= 1 {
		if noInjector.Has(f) {
			continue
		}
		if injectors[f] == nil {
			t.Errorf("injectors.go: %v has no row in injectors", f)
		}
		if !slices.Contains(plan.FaultsOfMembers, f) {
			t.Errorf("internal/sim/plan/faults.go: %v is not in FaultsOfMembers, so it is never injected", f)
		}
	}
	if len(injectors) != len(plan.FaultsOfMembers) {
		t.Errorf("%d faults have an injector, but FaultsOfMembers lists %d", len(injectors), len(plan.FaultsOfMembers))
	}

	faults, err := os.ReadFile("../plan/faults.go")
	if err != nil {
		t.Fatal(err)
	}
	api, err := os.ReadFile("../../../sim/options.go")
	if err != nil {
		t.Fatal(err)
	}
	constants := regexp.MustCompile(`(?m)^\t(Fault[A-Z][A-Za-z]*)( Faults = 1 << iota)?$`).FindAllSubmatch(faults, -1)
	if len(constants) != plan.FaultKinds+1 {
		t.Errorf("plan/faults.go has %d constants for %d faults and FaultNone", len(constants), plan.FaultKinds)
	}
	for _, c := range constants {
		if name := string(c[1]); !strings.Contains(string(api), "\t"+name+" = plan."+name+"\n") {
			t.Errorf("sim/options.go: %s has no alias there", name)
		}
	}
}
