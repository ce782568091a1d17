package archive

import (
	"errors"
	"testing"
)

// TestIsEmptyNeedsEvidence: a member bootstraps beside an empty archive.
func TestIsEmptyNeedsEvidence(t *testing.T) {
	id := hexID(1)
	for name, prepare := range map[string]func(*fixture){
		"nothing":       func(*fixture) {},
		"a full backup": func(f *fixture) { f.addFull(id, 1) },
		"a segment":     func(f *fixture) { f.addSegment(id, 1, 2) },
		"a claim":       func(f *fixture) { f.addClaim(id, 1) },
	} {
		f := newFixture(t)
		prepare(f)
		if isEmpty, err := f.IsEmpty(t.Context()); err != nil || isEmpty != (name == "nothing") {
			t.Errorf("with %s: got %t, %v", name, isEmpty, err)
		}
	}
	for _, dir := range []string{fullDir, recordDir, logsDir, partsDir} {
		f := newFixture(t)
		f.failing[dir] = errInjected
		if isEmpty, err := f.IsEmpty(t.Context()); isEmpty || !errors.Is(err, errInjected) {
			t.Errorf("with %s failing: got %t, %v", dir, isEmpty, err)
		}
	}
}
