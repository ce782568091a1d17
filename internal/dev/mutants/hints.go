package main

import (
	"fmt"
	"os"
	"strings"
)

const hintFile = "internal/dev/mutants/killers.txt"

// test is one run of a test binary.
type test struct {
	pkg   string // the directory, relative to the module's root
	name  string // may name a subtest
	flags string // separated by spaces
}

func (t test) String() string { return strings.TrimSpace(t.pkg + " " + t.name + " " + t.flags) }

// hints maps the name of a mutant to the test that last killed it.
type hints map[string]test

func readHints(file string) (hints, error) {
	b, err := os.ReadFile(file)
	h := hints{}
	for line := range strings.Lines(string(b)) {
		if f := strings.Fields(line); len(f) >= 3 && f[0] != "#" {
			h[f[0]] = test{f[1], f[2], strings.Join(f[3:], " ")}
		}
	}
	return h, err
}

// write leaves out the hints of mutants that no longer exist.
func (h hints) write(file string, all []*mutant) error {
	b := []byte("# Mutant, package, test and flags. Update with: go run ./internal/dev/mutants -update\n")
	for _, m := range all {
		if t, ok := h[m.name]; ok {
			b = fmt.Appendf(b, "%s %v\n", m.name, t)
		}
	}
	return os.WriteFile(file, b, 0o644)
}
