package tidy

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"testing"
)

// TestPaths: a Go file that a page names exists, as the target of a link does.
func TestPaths(t *testing.T) {
	for name, text := range pages(t) {
		expectNone(t, checkPaths(loadModule(t), name, text))
	}
}

func TestPathsPlanted(t *testing.T) {
	found := checkPaths(loadPlanted(t, "dictionary"), "map.md", []byte("raft/raft.go\nsee raft/log.go\n"))
	if len(found) != 1 || found[0].line != 2 {
		t.Errorf("found %v", found)
	}
}

var goFile = regexp.MustCompile(`[a-z_]+(?:/[a-z_]+)*/[a-z_]+\.go\b`)

// checkPaths accepts paths from the root, and from internal/server.
func checkPaths(src *source, name string, text []byte) (found []finding) {
	for _, m := range goFile.FindAllIndex(text, -1) {
		path := string(text[m[0]:m[1]])
		isNamed := func(f *file) bool { return f.path == path || f.path == "internal/server/"+path }
		if !slices.ContainsFunc(src.files, isNamed) {
			line := 1 + bytes.Count(text[:m[0]], []byte("\n"))
			found = append(found, finding{name, line, fmt.Sprintf("there is no %s", path)})
		}
	}
	return found
}
