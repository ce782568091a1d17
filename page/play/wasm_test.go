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

// TestWasm: the WebAssembly binary produces the same runs as the current code. It is committed, and must be rebuilt
// only for changes that alter the runs.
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
			t.Fatalf("the playground's program is outdated: it plays seed %d (%s) differently from the current code."+
				" Build it: bash page/build", r.Seed, r.Flags)
		}
	}
}

// BenchmarkWasm measures the WebAssembly binary, including its output to the page and the startup of node.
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

// playInNode plays runs in the WebAssembly binary, and returns a hash of each one's moments.
func playInNode(t testing.TB, runs []Run) []string {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		if os.Getenv("PLAYGROUND_REQUIRED") != "" {
			t.Fatal("node is not installed: it is needed to run the playground's binary")
		}
		t.Skip("node is not installed: cannot check whether the playground's binary is outdated")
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

// wasmPlays is the simulated time up to which runs are compared. testdata/run.mjs has the same value.
const wasmPlays = 10 * time.Second
