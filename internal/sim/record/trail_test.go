package record

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// TestChoose: a trail is bounded, starts and ends with important steps, and is padded only if it is short.
func TestChoose(t *testing.T) {
	var steps []step
	for i := range 100 {
		steps = append(steps, step{at: time.Duration(i), Text: fmt.Sprint(i), weight: central})
	}
	got := choose(steps)
	if len(got) != trailMax+1 || got[0].Text != "0" || got[len(got)-1].Text != "99" ||
		!strings.Contains(fmt.Sprint(got), "... 78 more like these") {
		t.Errorf("the trail of 100 steps is %v", got)
	}
	for i := range steps {
		steps[i].weight = minor
	}
	steps[3].weight = central
	if got := choose(steps); len(got) != TrailLeast || got[0].Text != "3" || got[1].Text != "91" {
		t.Errorf("the trail of a few steps is %v", got)
	}
	if got := choose(nil); len(got) != 0 {
		t.Errorf("of nothing it is %v", got)
	}
}
