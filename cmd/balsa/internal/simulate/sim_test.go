package simulate

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/internal/sim/record"
	"github.com/balsa-raft/balsa/internal/sim/shrink"
)

// TestSimFails: after a violation the output has the command that replays it, and the story and the trace are written.
func TestSimFails(t *testing.T) {
	for _, terminal := range []bool{false, true} {
		var out, progress bytes.Buffer
		a := clitest.NewApp(nil)
		a.Stdout, a.Stderr, a.IsTerminal = &out, &progress,
			func(w io.Writer) bool { return terminal && w == io.Writer(&progress) }
		dir := t.TempDir()
		s := &simRuns{simOptions: simOptions{members: 3, shrink: time.Second}, seeds: 100, first: 1, parallel: 2,
			dir: dir}
		s.run = func(o plan.Options) (*record.Report, error) {
			if o.Story != nil {
				o.Story.Write([]byte("once upon a time\n"))
				o.Trace.Write([]byte("{}\n"))
			}
			if o.Seed == 5 {
				return &record.Report{}, &record.Violation{Seed: 5, Property: "Election Safety", Detail: "two",
					Summary: "who led\n"}
			}
			return &record.Report{Seed: o.Seed, Time: time.Second}, nil
		}
		s.runShrink = func(o plan.Options, limit time.Duration, progress func(shrink.Size)) (*shrink.Shrunk, error) {
			if progress != nil {
				progress(shrink.Size{Members: 2})
			}
			o.Members = 2
			return &shrink.Shrunk{Options: o, Violation: &record.Violation{Seed: 5, Property: "Election Safety"},
				Runs: 17}, nil
		}
		err := runSim(context.Background(), a, s)
		if err == nil || !strings.Contains(err.Error(), "seed 5: Election Safety does not hold") {
			t.Errorf("ends with %v", err)
		}
		for _, want := range []string{"FAILED  sim: seed 5: Election Safety",
			"replay  balsa sim replay 5 --members=3\n", "smaller after 17 runs",
			"\nwho led\n\nreplay  balsa sim replay 5 --members=2\n", "story   " + dir} {
			if !strings.Contains(out.String(), want) {
				t.Errorf("%q is not in %s", want, out.String())
			}
		}
		if b, err := os.ReadFile(filepath.Join(dir, "balsa-sim-5.txt")); err != nil ||
			string(b) != "once upon a time\n" {
			t.Errorf("the story is %q, %v", b, err)
		}
		if terminal != strings.Contains(progress.String(), "\r") {
			t.Errorf("terminal: %v, and the progress is %q", terminal, progress.String())
		}
	}
}

// TestReplayArgs: the arguments to copy are short, or the name of a file.
func TestReplayArgs(t *testing.T) {
	o := plan.Options{Seed: 7, Members: 3}
	if got := replayArgs(o, "t.jsonl"); got != "7 --members=3" {
		t.Error(got)
	}
	var err error
	if o.Only, err = plan.ParseDecisions(strings.Join(many("c7.", 80), ",")); err != nil {
		t.Fatal(err)
	}
	if got := replayArgs(o, "t.jsonl"); got != "--from t.jsonl" {
		t.Error(got)
	}
}

// many returns names with every other number.
func many(prefix string, n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint(prefix, 2*i+1))
	}
	return names
}

// TestSimEnds: after an interrupt or at the time limit, the program prints the totals so far.
func TestSimEnds(t *testing.T) {
	var out bytes.Buffer
	a := clitest.NewApp(nil)
	a.Stdout = &out
	ctx, cancel := context.WithCancel(context.Background())
	var runs atomic.Int64
	s := &simRuns{first: 1, parallel: 1, run: func(plan.Options) (*record.Report, error) {
		if runs.Add(1) == 10 {
			cancel()
		}
		return &record.Report{}, nil
	}}
	if err := runSim(ctx, a, s); err != nil || !strings.HasPrefix(out.String(), "10 seeds, ") {
		t.Errorf("%v, %s", err, out.String())
	}
	s.minutes = 0.0005
	s.run = func(plan.Options) (*record.Report, error) { time.Sleep(time.Millisecond); return &record.Report{}, nil }
	if err := runSim(context.Background(), a, s); err != nil {
		t.Error(err)
	}
	s.run = func(plan.Options) (*record.Report, error) { return nil, errors.New("cannot be run") }
	if err := runSim(context.Background(), a, s); err == nil || err.Error() != "cannot be run" {
		t.Errorf("ends with %v", err)
	}
}
