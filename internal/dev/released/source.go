package released

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/checkout"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
)

// LatestSource returns a directory with the source of the latest release, from this repository's history. All tests on
// this machine share it, so the caller must not modify it. If the history is missing, as in a shallow clone, the test
// is skipped, or fails if RELEASED_REQUIRED is set.
func LatestSource(t testing.TB) string {
	t.Helper()
	proctest.Require(t)
	r := Latest(t)
	// Go's build cache identifies a package by its directory. In a temporary one, each build would compile everything.
	return Cached(t, r.Name+"-"+r.Commit, "source", func(dir string) {
		archive, err := checkout.Output(proctest.Repository(t), "git", "archive", "--format=tar", r.Commit)
		switch {
		case err == nil:
		case os.Getenv("RELEASED_REQUIRED") != "":
			t.Fatalf("the source of %s is needed (run git fetch --unshallow): %v", r.Name, err)
		default:
			t.Skipf("the source of %s is missing (run git fetch --unshallow): %v", r.Name, err)
		}
		if err := errors.Join(os.Mkdir(dir, 0o700), unpack(strings.NewReader(archive), dir)); err != nil {
			t.Fatal(err)
		}
	})
}

// Member is a program in the current source that also builds with the library of the latest release.
const Member = "./internal/dev/released/member"

// BuildLatest returns the path of a program of the latest release, or of Member with that release's library. pkg is its
// package, as in "./cmd/balsa". The program is built once and then shared by all tests on this machine, so the caller
// must not modify it.
//
// An upgrade starts from the latest release, so no test builds an earlier one. For their data, use a Fixture.
func BuildLatest(t testing.TB, pkg string) string {
	t.Helper()
	r, source := Latest(t), LatestSource(t)
	return Cached(t, r.Name+"-"+r.buildKey(t, pkg), filepath.Base(pkg), func(program string) {
		target := pkg
		if pkg == Member { // the release has an older copy of the package
			target = filepath.Join(t.TempDir(), "main.go")
			if err := os.WriteFile(target, memberSource, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		build(t, source, target, program)
	})
}

// BuildToday builds a program from the current source, and returns its path.
func BuildToday(t testing.TB, pkg string) string {
	t.Helper()
	proctest.Require(t)
	module, err := goCommand("list", "-m", "-f", "{{.Dir}}").Output() // pkg is relative to it, not to the test
	if err != nil {
		t.Fatalf("find the module's directory: %v", err)
	}
	program := filepath.Join(t.TempDir(), filepath.Base(pkg))
	build(t, string(bytes.TrimSpace(module)), pkg, program)
	return program
}

func build(t testing.TB, dir, pkg, program string) {
	t.Helper()
	cmd := goCommand("build", "-buildvcs=false", "-ldflags=-s -w", "-o", program, pkg)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s in %s: %v\n%s", pkg, dir, err, out)
	}
}

// goCommand turns workspaces off. The go.work of a release's tag would reject the source of an older release, and in
// the module's zip it lists directories that are missing.
func goCommand(args ...string) *exec.Cmd {
	cmd := exec.Command("go", args...)
	cmd.Env = append(os.Environ(), "GOWORK=off")
	return cmd
}
