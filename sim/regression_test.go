package sim

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

const regressionsFile = "testdata/regressions.txt"

var keepFlag = flag.Bool("keep", false, "add each failing seed to "+regressionsFile)

// TestRegressions runs the seeds that have failed before. Some have failed by giving two different runs.
func TestRegressions(t *testing.T) {
	long.Test(t)
	for _, o := range regressions(t) {
		compareRuns(t, o, runSeed(t, o), runSeed(t, o))
	}
}

func regressions(t *testing.T) (all []Options) {
	text, err := os.ReadFile(regressionsFile)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "#")
		fields := strings.Fields(line)
		if len(fields) == 0 {
			continue
		}
		seed, err := strconv.ParseUint(fields[0], 10, 64)
		if err != nil {
			t.Fatalf("%s: %v", regressionsFile, err)
		}
		all = append(all, Options{Seed: seed, Workload: strings.Join(fields[1:], " ")})
	}
	return all
}

// keep adds a failing run to the regressions, if -keep is set.
func keep(t *testing.T, o Options) {
	if !*keepFlag {
		return
	}
	f, err := os.OpenFile(regressionsFile, os.O_WRONLY|os.O_APPEND, 0)
	if err == nil {
		_, err = fmt.Fprintln(f, strings.TrimSpace(fmt.Sprint(o.Seed, " ", o.Workload)))
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		t.Error(err)
	}
	t.Logf("added seed %d to sim/%s: commit it with the fix", o.Seed, regressionsFile)
}
