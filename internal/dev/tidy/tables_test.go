package tidy

import (
	"os"
	"slices"
	"strings"
	"testing"
)

// TestTablesNameExistingPaths: after a move, a rule with the old path would check nothing and still pass.
func TestTablesNameExistingPaths(t *testing.T) {
	requireRepository(t)
	paths := slices.Concat(
		assertOnText, barePaths, defaultNetwork, developerTrees, haveOtherPaths, implementPortability, inTranscripts,
		lookAlike, needNoWindows, ownFileNames, prefixErrors, pure, readOwnData, recorded, routeDirs, unbounded,
		unlimited, []string{pureTree, sortsLater, transportDir})
	for tree := range bannedImports {
		paths = append(paths, tree)
	}
	for _, l := range layers {
		paths = slices.Concat(paths, l.trees, l.only, l.exports)
	}
	for _, name := range harmlessClockUsers {
		dir, _, _ := strings.Cut(strings.TrimPrefix(name, "(*"+modulePath+"/"), ".")
		paths = append(paths, dir)
	}
	for _, p := range paths {
		p, _, _ = strings.Cut(strings.TrimSuffix(p, "/..."), ":")
		if _, err := os.Stat("../../../" + p); err != nil {
			t.Errorf("a table of this package names %s, which does not exist: update or delete the entry", p)
		}
	}
}
