package play

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"
)

// TestWasm: the program that browsers get plays the runs that today's code plays. It is stored, and need not be built
// anew for each change, but for those that change the runs.
func TestWasm(t *testing.T) {
	runs := []Run{
		{Seed: 2, Flags: "members=3 duration=2s faults=all"},
		{Seed: 3, Calm: true, Members: 3, Deeds: []Deed{{100, "kill.n1"}, {200, "write.n2"}, {300, "start.n1"}}},
	}
	for _, s := range stories(t) {
		runs = append(runs, Run{Seed: s.Seed, Calm: true, Members: s.Members, Story: &s})
	}
	played := playInNode(t, runs)
	for i, r := range runs {
		p := open(t, r)
		b, err := json.Marshal(p.On(wasmPlays, 1<<30))
		if err != nil {
			t.Fatal(err)
		}
		if want := fmt.Sprintf("%x", sha256.Sum256(b)); played[i] != want {
			t.Fatalf("the playground's program is outdated: it plays seed %d (%s) in another way than today's code."+
				" Build it: bash page/build", r.Seed, r.Flags)
		}
	}
}

// BenchmarkWasm measures the program that browsers get, with all that it sends to the page. The start of node counts.
func BenchmarkWasm(b *testing.B) {
	for name, run := range map[string]Run{"calm": {Calm: true, Members: 3}, "faults": {Flags: "members=3"}} {
		b.Run(name, func(b *testing.B) {
			var runs []Run
			for run.Seed = 1; run.Seed <= 50; run.Seed++ {
				runs = append(runs, run)
			}
			for b.Loop() {
				playInNode(b, runs)
			}
			b.ReportMetric(float64(b.N*len(runs))*wasmPlays.Seconds()/b.Elapsed().Seconds(), "simulated-s/s")
		})
	}
}

// playInNode has the program that browsers get play runs, and returns a hash of each one's moments.
func playInNode(t testing.TB, runs []Run) []string {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		if os.Getenv("PLAYGROUND_REQUIRED") != "" {
			t.Fatal("there is no node, which runs the playground's program")
		}
		t.Skip("there is no node, so nothing looks whether the playground's program is outdated")
	}
	in, err := json.Marshal(runs)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(node, "testdata/run.mjs")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(in), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatal(err)
	}
	var played []string
	if err := json.Unmarshal(out, &played); err != nil || len(played) != len(runs) {
		t.Fatalf("node plays %d runs of %d: %v", len(played), len(runs), err)
	}
	return played
}

// wasmPlays is up to when runs are compared. testdata/run.mjs has it, too.
const wasmPlays = 10 * time.Second
