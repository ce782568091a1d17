package main

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"
)

func TestSearch(t *testing.T) {
	seed := func(_ int, first uint64) string { return fmt.Sprint(first) }
	all := []*strategy{{name: "short", share: 75, round: seed}, {name: "long", share: 25, round: seed}}
	took := map[string]time.Duration{"short": time.Second, "long": 5 * time.Second}
	var commands []string
	failed := search(t.Context(), all, 7, 100*time.Second, func(name, command string) (time.Duration, error) {
		if slices.Contains(commands, command) {
			t.Errorf("seed %s is tried twice", command)
		}
		commands = append(commands, command)
		if command == "2007" {
			return took[name], errors.New("a violation")
		}
		return took[name], nil
	})
	if !slices.Equal(failed, []string{"2007"}) {
		t.Errorf("the failed rounds are %q", failed)
	}
	if all[0].spent != 75*time.Second || all[1].spent != 25*time.Second {
		t.Errorf("the strategies have had %v and %v", all[0].spent, all[1].spent)
	}
}
