package sim

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/sim/record"
)

const goldenFile = "testdata/traces.golden"

var updateFlag = flag.Bool("update", false, "write the traces of the seeds that are run to "+goldenFile)

// golden compares each seed's trace hash with the stored one. It shows that a refactoring does not change behavior.
type golden struct {
	mu     sync.Mutex
	stored map[uint64]runDigest
	now    map[uint64]runDigest
}

// runDigest identifies a seed's run.
type runDigest struct {
	trace uint64
	steps uint64
}

func readGolden(t *testing.T) *golden {
	t.Helper()
	g := &golden{stored: map[uint64]runDigest{}, now: map[uint64]runDigest{}}
	text, err := os.ReadFile(goldenFile)
	if err != nil && !*updateFlag {
		t.Fatal(err)
	}
	for line := range bytes.Lines(text) {
		var seed uint64
		var r runDigest
		if _, err := fmt.Sscanf(string(line), "%d %x %d", &seed, &r.trace, &r.steps); err != nil {
			t.Fatalf("%s: %q: %v", goldenFile, line, err)
		}
		g.stored[seed] = r
	}
	return g
}

func (g *golden) add(r *record.Report) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.now[r.Seed] = runDigest{r.Trace, r.Steps}
}

// check compares the traces, or stores them if -update is set.
func (g *golden) check(t *testing.T) {
	t.Helper()
	if *updateFlag {
		g.write(t)
		return
	}
	differ, first := 0, uint64(0)
	for seed, is := range g.now {
		if was, ok := g.stored[seed]; ok && is != was {
			if differ++; first == 0 || seed < first {
				first = seed
			}
		}
	}
	if differ > 0 {
		t.Errorf("%d of %d seeds have traces that differ from sim/%s; the first is %d, with %x after %d steps."+
			" If behaviour was meant to change: go test ./sim -run Seeds -seeds=1000 -update",
			differ, len(g.now), goldenFile, first, g.now[first].trace, g.now[first].steps)
	}
}

// write stores the seeds in order, starting at 1.
func (g *golden) write(t *testing.T) {
	t.Helper()
	var text bytes.Buffer
	for seed := uint64(1); ; seed++ {
		r, ok := g.now[seed]
		if !ok {
			break
		}
		fmt.Fprintf(&text, "%d %016x %d\n", seed, r.trace, r.steps)
	}
	if text.Len() == 0 {
		t.Fatal("-update needs the seeds from 1 on")
	}
	if err := os.WriteFile(goldenFile, text.Bytes(), 0o644); err != nil {
		t.Fatal(err)
	}
}
