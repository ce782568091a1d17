package trace

import "testing"

func TestStepNames(t *testing.T) {
	for s := range stepCount + 2 {
		if s.String() == "" {
			t.Errorf("step %d has no name", s)
		}
	}
}
