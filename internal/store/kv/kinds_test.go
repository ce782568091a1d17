package kv

import (
	"reflect"
	"testing"
)

// kindLevels is the feature level of each command kind, starting at kind 1. An older release cannot decode a newer
// kind, and would stop at its entry. So a new kind needs a level that no release has, and Command.Level must return it.
var kindLevels = []int{1, 1, 1, 1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 4}

// TestEveryKindHasALevelAndAGoldenCommand: a kind without them would fail only in a mixed-version cluster.
func TestEveryKindHasALevelAndAGoldenCommand(t *testing.T) {
	have := map[int]bool{}
	for _, g := range golden {
		b, err := g.command.AppendBinary(nil)
		if err != nil {
			t.Fatal(err)
		}
		kind := int(b[1])
		have[kind] = true
		if kind > len(kindLevels) {
			t.Errorf("%s: kind %d has no level in kindLevels", g.name, kind)
		} else if got := g.command.Level(); got != kindLevels[kind-1] || got > LevelMax {
			t.Errorf("%s: level %d, want %d, and at most LevelMax", g.name, got, kindLevels[kind-1])
		}
	}
	if kinds := reflect.TypeFor[Command]().NumField(); len(have) != kinds {
		t.Errorf("there are golden commands of %d kinds; Command has %d", len(have), kinds)
	}
}
