package e2e

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/sim"
)

func TestSim(t *testing.T) {
	got := try(t, "", "sim", "--seeds", "3", "--duration", "5s", "--members", "3", "--parallel", "2")
	if got.code != cli.ExitOK || !strings.HasPrefix(got.out, "3 seeds, ") {
		t.Errorf("exit code %d, %s, %s", got.code, got.out, got.err)
	}
	for _, want := range []string{"simulated", "faults, coverage ", "slowest recovery", "a torn tail", "takeover",
		"power"} {
		if !strings.Contains(got.out, want) {
			t.Errorf("%q is not in %s", want, got.out)
		}
	}
}

func TestSimReplay(t *testing.T) {
	dir := t.TempDir()
	story, trace := filepath.Join(dir, "story"), filepath.Join(dir, "trace")
	first := try(t, "", "sim", "replay", "7", "--duration", "3s", "--members", "3")
	if first.code != cli.ExitOK || !strings.Contains(first.out, "n1 starts, incarnation 1") ||
		!strings.Contains(first.out, "seed 7: all checks passed") {
		t.Errorf("exit code %d, %.2000s, %s", first.code, first.out, first.err)
	}
	again := try(t, "", "sim", "replay", "7", "--duration", "3s", "--members", "3", "--story", story, "--trace", trace)
	written, err := os.ReadFile(story)
	if err != nil || again.code != cli.ExitOK || string(written)+again.out != first.out {
		t.Errorf("the same seed has a different story in a file: %v, %s", err, again.out)
	}
	b, err := os.Open(trace)
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	lines := 0
	h, err := sim.ReadTrace(b, func(sim.TraceLine) error { lines++; return nil })
	if err != nil || h.Seed != 7 || h.Flags != "--members=3 --duration=3s" || lines < 100 {
		t.Errorf("the trace has %d lines and the header %+v, %v", lines, h, err)
	}
	from := try(t, "", "sim", "replay", "--from", trace)
	if from.code != cli.ExitOK || from.out != first.out {
		t.Errorf("the replay from the trace differs: %.2000s, %s", from.out, from.err)
	}
	if got := try(t, "", "sim", "replay", "--from", trace, "--members", "1", "--story="); got.code != cli.ExitOK ||
		got.out == again.out || !strings.Contains(got.out, "seed 7: all") {
		t.Errorf("a flag does not override the trace: %s, %s", got.out, got.err)
	}
	if got := try(t, "", "sim", "replay", "7", "--duration", "3s", "--small", "--shrink",
		"1s"); got.code != cli.ExitFailure || !strings.Contains(got.err, "does not fail") {
		t.Errorf("exit code %d, %s", got.code, got.err)
	}
}

// TestSimHelp: the help has all names that the flags accept.
func TestSimHelp(t *testing.T) {
	for _, command := range []string{"sim", "sim replay"} {
		got := try(t, "", append(strings.Fields(command), "--help")...)
		var names []string
		for _, n := range append(plan.FaultNames(), plan.SimpleNames()...) {
			names = append(names, "\n  "+n.Name+" ")
		}
		for _, want := range append(names, plan.MessageNames()...) {
			if got.code != cli.ExitOK || !strings.Contains(got.out, want) {
				t.Errorf("%s --help: %q is not in it", command, want)
			}
		}
	}
}

func TestSimInput(t *testing.T) {
	for _, test := range []struct {
		args, want string
	}{
		{"sim --faults fire", `unknown fault "fire"`},
		{"sim --faults fire", "slow-disk"},
		{"sim replay 1 --without x", "slow-disk"},
		{"sim --without x", `"x" is not a decision`},
		{"sim --only loss", "only numbered decisions"},
		{"sim --members 10", "Members is 10"},
		{"sim --workload all", "writes, reads"},
		{"sim --seeds -1", "cannot be negative"},
		{"sim --parallel 0", "at least 1"},
		{"sim repaly", "replay"},
		{"sim replay", "usage: balsa sim replay SEED"},
		{"sim replay x", "not a number"},
		{"sim replay 1 --from x", "usage: balsa sim replay SEED"},
		{"sim replay --from testdata/none.jsonl", "no such file"},
		{"sim replay --from doc.go", "not a Balsa trace"},
		{"sim replay 1 --only loss", "only numbered decisions"},
	} {
		if got := try(t, "", strings.Fields(test.args)...); got.code != cli.ExitInput ||
			!strings.Contains(got.err, test.want) {
			t.Errorf("%s: exit code %d, %s; want %q", test.args, got.code, got.err, test.want)
		}
	}
}
