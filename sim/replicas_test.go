package sim

import (
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/check"
	"github.com/balsa-raft/balsa/internal/sim/operator"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// TestReplicas runs two sites with clients at the learners.
func TestReplicas(t *testing.T) {
	long.Sweep(t)
	runWorkload(t, "replicas", seedsOr(2))
}

// TestReplicasCoverage runs seeds until the workload has reached all of its cases.
func TestReplicasCoverage(t *testing.T) {
	long.Test(t)
	missing := []string{
		"write at a learner", "linearizable read at a learner", "read at a learner of a deposed leader",
		"promotion during a read", "demotion during a read", "snapshot at a learner during a call",
		"call at one of ten learners", "call at a replaced learner", "call at a slow learner", "repair of a learner",
		"switchover", "switchover back", "service without the old site", "service without the new site",
	}
	for _, phase := range operator.Phases {
		for _, fault := range []string{"old site lost: ", "new site lost: ", "sites partitioned: "} {
			missing = append(missing, fault+string(phase))
		}
	}
	total, o := map[string]int{}, Options{Workload: "replicas"}
	for o.Seed < 200 && len(missing) > 0 {
		o.Seed++
		w := whole.New(o, plan.Attempt{}, nil)
		if _, _, err := whole.Play(w); err != nil {
			report(t, o, err)
			return
		}
		for name, n := range check.Cases(w) {
			total[name] += n
		}
		missing = slices.DeleteFunc(missing, func(name string) bool { return total[name] > 0 })
	}
	t.Logf("%d seeds: %v", o.Seed, total)
	if len(missing) > 0 {
		t.Errorf("not reached: %q", missing)
	}
}
