package guided

import (
	"bytes"
	"flag"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/whole"
)

var seedsFlag = flag.Int("seeds", 6, "number of calm clusters to run random actions on")

// TestGuided: observing a run between its steps does not change it.
func TestGuided(t *testing.T) {
	long.Sweep(t)
	o := plan.Options{Seed: 1}
	want, err := whole.Run(o)
	if err != nil {
		t.Fatal(err)
	}
	g, err := Start(o)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	for g.Step() {
	}
	if g.Trace() != want.Trace || g.Steps() != want.Steps {
		t.Errorf("the trace is %x after %d steps, and %x after %d when the run is guided",
			want.Trace, want.Steps, g.Trace(), g.Steps())
	}
}

// TestDeeds performs random actions on calm clusters. No user action violates a property, and the same actions after
// the same steps give the same run.
func TestDeeds(t *testing.T) {
	rejected, done := 0, map[string]int{}
	for seed := range uint64(*seedsFlag) {
		var first, again bytes.Buffer
		deeds := map[uint64]string{}
		r := rand.New(rand.NewPCG(seed, 0))
		members := 1 + 2*r.IntN(3)
		meddle := func(g *Run) {
			if r.IntN(60) > 0 {
				return
			}
			d := drawAction(r, members+2, g.w.Report.Messages)
			if err := g.Do(d); err != nil {
				rejected++
				return
			}
			name, _, _ := strings.Cut(d, ".")
			done[name]++
			deeds[g.Steps()] = d
		}
		trace := playCalm(t, plan.Options{Seed: seed, Members: members, Trace: &first}, meddle)
		same := playCalm(t, plan.Options{Seed: seed, Members: members, Trace: &again}, func(g *Run) {
			if d, ok := deeds[g.Steps()]; ok {
				g.Do(d)
			}
		})
		if trace != same || !bytes.Equal(first.Bytes(), again.Bytes()) {
			t.Errorf("seed %d: the same actions give a different run", seed)
		}
	}
	t.Logf("done %v, rejected %d", done, rejected)
	for _, d := range Deeds() {
		if done[d.Name] == 0 {
			t.Errorf("%s was never done", d.Name)
		}
	}
}

// TestDeedsBesideFaults performs random actions in runs that also have the seed's faults. It runs a fifth of -seeds.
func TestDeedsBesideFaults(t *testing.T) {
	done := 0
	for seed := uint64(1); seed <= uint64(*seedsFlag)/5; seed++ {
		g, err := Start(plan.Options{Seed: seed})
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(seed, 1))
		for g.Step() {
			if r.IntN(300) == 0 && g.Do(drawAction(r, len(g.w.Members), g.w.Report.Messages)) == nil {
				done++
			}
		}
		if v := g.Failure(); v != nil {
			t.Errorf("%v\n%s", v, v.Stack)
		}
		g.Close()
	}
	if done == 0 {
		t.Error("nothing was done")
	}
}

func drawAction(r *rand.Rand, servers, messages int) string {
	name := Deeds()[r.IntN(len(Deeds()))].Name
	switch a, b := 1+r.IntN(servers), 1+r.IntN(servers); name {
	case "lose":
		return fmt.Sprintf("lose.%d", messages-r.IntN(5))
	case "cut", "mend":
		return fmt.Sprintf("%s.n%d/n%d", name, a, b)
	default:
		return fmt.Sprintf("%s.n%d", name, a)
	}
}

// playCalm runs a calm cluster for 10,000 steps, and returns the trace hash.
func playCalm(t *testing.T, o plan.Options, between func(*Run)) uint64 {
	t.Helper()
	g, err := StartCalm(o)
	if err != nil {
		t.Fatal(err)
	}
	defer g.Close()
	for range 10_000 {
		if !g.Step() {
			break
		}
		between(g)
	}
	if v := g.Failure(); v != nil {
		t.Fatalf("seed %d: %v\n%s", o.Seed, v, v.Stack)
	}
	return g.Trace()
}
