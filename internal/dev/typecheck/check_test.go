package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

func TestEachPlatformHasItsOwnErrors(t *testing.T) {
	proctest.Require(t)
	module := t.TempDir()
	err := os.CopyFS(module, fstest.MapFS{
		"go.mod":        {Data: []byte("module planted\n\ngo 1.26.0\n")},
		"a.go":          {Data: []byte("package a\n\nfunc f() { notOnWindows() }\n")},
		"a_unix.go":     {Data: []byte("//go:build unix\n\npackage a\n\nfunc notOnWindows() {}\n")},
		"a_test.go":     {Data: []byte("package a\n\nvar _ int = 1 << 40\n")},
		"b/b.go":        {Data: []byte("package b\n")},
		"b/b_linux.go":  {Data: []byte("package b\n\nconst OnlyOnLinux = 1\n")},
		"b/ext_test.go": {Data: []byte("package b_test\n\nimport \"planted/b\"\n\nvar _ = b.OnlyOnLinux\n")},
	})
	if err != nil {
		t.Fatal(err)
	}
	wants := map[string][]string{
		"darwin/arm64":  {"OnlyOnLinux"},
		"windows/amd64": {"OnlyOnLinux", "notOnWindows"},
		"linux/386":     {"overflows"},
	}
	for _, p := range platforms {
		got := fmt.Sprint(check(module, p))
		if lines := strings.Count(got, "\n") + 1; lines != len(wants[p.String()]) {
			t.Errorf("%v has %d errors:\n%s", p, lines, got)
		}
		for _, want := range wants[p.String()] {
			if !strings.Contains(got, want) {
				t.Errorf("%v lacks the error %q:\n%s", p, want, got)
			}
		}
	}
}
