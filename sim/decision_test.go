package sim

import (
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

// TestFlags: the flags that reproduce a run can be parsed again.
func TestFlags(t *testing.T) {
	without, err := ParseDecisions("loss,c2,f3-4")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Seed: 1, Members: 3, Faults: FaultKill | FaultLoss, Workload: "reads", Without: without}
	want := " --members=3 --faults=kill,loss --workload=reads --without=loss,c2,f3-4"
	if got := o.Flags("--"); got != want {
		t.Errorf("the flags are %q, want %q", got, want)
	}
	if f, err := ParseFaults("kill,loss"); err != nil || f != o.Faults {
		t.Errorf("the faults are %v, %v", f, err)
	}
	for _, in := range []string{"x", "none,kill", "all,none"} {
		if f, err := ParseFaults(in); err == nil {
			t.Errorf("%q are the faults %v", in, f)
		}
	}
	for _, o := range []Options{{Workload: "x"}, {Only: without}, {Members: 10}, {Duration: -1}} {
		if _, err := whole.Run(o); err == nil {
			t.Errorf("%+v is run", o)
		}
	}
	for _, workload := range Workloads {
		if _, err := whole.Run(Options{Seed: 2, Duration: 5 * 1e9, Workload: workload}); err != nil {
			t.Error(err)
		}
	}
}

// TestWithoutOne: omitting a decision changes nothing but its own consequences.
func TestWithoutOne(t *testing.T) {
	long.Sweep(t)
	run := func(seed uint64, without string) (ds []plan.Decision, r *record.Report) {
		set, err := ParseDecisions(without)
		if err != nil {
			t.Fatal(err)
		}
		r, _, err = whole.Attempt(Options{Seed: seed, Members: 3, Faults: AllFaults, Without: set},
			plan.Attempt{Decided: func(d plan.Decision) { ds = append(ds, d) }}, nil)
		if err != nil {
			t.Fatal(err)
		}
		return ds, r
	}
	same, of := 0, 0
	for seed := uint64(4); seed < 9; seed++ {
		all, first := run(seed, "")
		if _, again := run(seed, "f999"); again.Trace != first.Trace {
			t.Errorf("seed %d: omitting a nonexistent decision changes the run: %x, %x",
				seed, again.Trace, first.Trace)
		}
		numbers := make(map[plan.Decision]bool)
		for _, d := range all {
			numbers[d] = true
		}
		left := all[len(all)/2]
		fewer, _ := run(seed, left.String())
		of += len(all)
		for _, d := range fewer {
			if d == left {
				t.Errorf("%v happens, but was omitted", d)
			}
			if numbers[d] {
				same++
			}
		}
	}
	if same < of*8/10 {
		t.Errorf("of %d decisions, only %d remain after omitting one", of, same)
	}
	_, r := run(4, "power,kill,blackout,disk-error,read-error,full,rot,wipe,calls,usurp,stall,members")
	if r.PowerCuts > 0 || r.DiskErrors > 0 || r.Wipes > 0 || r.Usurpations > 0 {
		t.Errorf("omitted faults happen: %+v", r.Counts)
	}
}

// TestMessageFaultsHaveNames: omitting one message loss changes only its consequences. So does omitting all losses but
// one.
func TestMessageFaultsHaveNames(t *testing.T) {
	run := func(o Options) (ds []plan.Decision) {
		o.Seed, o.Members, o.Faults, o.Duration, o.Workload = 3, 3, FaultLoss, 10*time.Second, "idle"
		a := plan.Attempt{Decided: func(d plan.Decision) {
			if plan.IsMessageFault(d) {
				ds = append(ds, d)
			}
		}}
		if _, _, err := whole.Attempt(o, a, nil); err != nil {
			t.Fatal(err)
		}
		return ds
	}
	all := run(Options{})
	if len(all) < 10 {
		t.Fatalf("%d messages are lost", len(all))
	}
	var one Options
	middle := all[len(all)/2]
	one.Without = plan.SetOf(middle)
	if left := run(one); slices.Contains(left, middle) || !slices.Equal(left[:len(all)/2], all[:len(all)/2]) {
		t.Errorf("without %v of %v there remain %v", middle, all, left)
	}
	var rest Options
	rest.Only = plan.SetOf(all[0])
	if left := run(rest); !slices.Equal(left, all[:1]) {
		t.Errorf("with %v alone there are %v", all[0], left)
	}
}
