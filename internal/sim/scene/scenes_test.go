package scene

import "testing"

// TestScenes: scene names are unique, and so are the acts' random streams, so that a new scene changes no old seed.
func TestScenes(t *testing.T) {
	names, sources := map[string]bool{}, map[[2]uint64]bool{}
	for _, a := range acts {
		if source := [2]uint64{a.purpose, a.number}; sources[source] {
			t.Errorf("two acts share the random stream %v: each needs its own, or one's draws change the other", source)
		} else {
			sources[source] = true
		}
		for _, s := range a.scenes {
			if s.name == "" || names[s.name] {
				t.Errorf("scene name %q is empty or a duplicate", s.name)
			}
			names[s.name] = true
		}
	}
}
