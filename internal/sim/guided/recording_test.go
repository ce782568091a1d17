package guided

import (
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/recording"
	"github.com/balsa-raft/balsa/internal/sim/plan"
)

var recordedSeeds = flag.Uint64("recordings", 3, "how many seeds TestRecordings plays")

// TestRecordings records members under all faults, starting at random moments. The replay makes the same decisions, and
// matches the member's whole state at the start of each part.
func TestRecordings(t *testing.T) {
	long.Sweep(t)
	inputs := map[string]int{}
	for seed := range *recordedSeeds {
		g, err := Start(plan.Options{Seed: seed + 1, Workload: []string{"", "", "sleep"}[seed%3]})
		if err != nil {
			t.Fatal(err)
		}
		r := rand.New(rand.NewPCG(seed, 0))
		var tapes []*recording.Tape
		for g.Steps() < 40_000 && g.Step() {
			if m := g.w.Members[r.IntN(len(g.w.Members))]; r.IntN(2000) == 0 && m.Up && m.Group != nil {
				tape := recording.NewTape(recording.Options{NoValues: r.IntN(2) == 0, PartBytes: 1})
				m.Group.Record(tape)
				tapes = append(tapes, tape)
			}
		}
		g.Close()
		for _, tape := range tapes {
			var b bytes.Buffer
			tape.End(errors.New("the run is over"))
			if tape.Copy(t.Context(), &b); b.Len() == 0 {
				continue // the member crashed first, or was at its limit of recordings
			}
			p, err := recording.NewReplay(&b)
			for err == nil {
				var s recording.Step
				if s, err = p.Next(); err == nil {
					inputs[fmt.Sprintf("%T", s.Input)]++
				}
			}
			if err != io.EOF {
				t.Fatalf("seed %d: %v", seed+1, err)
			}
		}
	}
	if t.Log(inputs); len(inputs) < 8 {
		t.Error("few kinds of inputs were replayed")
	}
}
