package released

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// source returns a folder with the source of the release, from the history of this repository. If the history is
// not there, as in a shallow clone, the test is skipped. With RELEASED_REQUIRED in the environment it fails
// instead.
func (r Release) source(t testing.TB) string {
	t.Helper()
	archive, err := r.archive()
	dir := t.TempDir()
	if err == nil {
		err = unpack(bytes.NewReader(archive), dir)
	}
	switch {
	case err == nil:
	case os.Getenv("RELEASED_REQUIRED") != "":
		t.Fatalf("the source of %s is needed: %v", r.Name, err)
	default:
		t.Skipf("the source of %s is not here (git fetch --unshallow brings it): %v", r.Name, err)
	}
	return dir
}

func (r Release) archive() ([]byte, error) {
	top, err := repository()
	if err != nil {
		return nil, err
	}
	return git(top, "archive", "--format=tar", r.Commit)
}

// repository returns the topmost folder of today's source.
func repository() (string, error) {
	top, err := git("", "rev-parse", "--show-toplevel")
	return strings.TrimSpace(string(top)), err
}

func git(dir string, args ...string) ([]byte, error) {
	var out, said bytes.Buffer
	cmd := exec.Command("git", args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = dir, &out, &said
	if err := cmd.Run(); err != nil {
		return nil, fmt.Errorf("git %s: %w: %s", args[0], err, bytes.TrimSpace(said.Bytes()))
	}
	return out.Bytes(), nil
}

// Member is a program of today that can be built with the library of each release.
const Member = "./internal/released/member"

// Build returns the path of a program of the release, or of Member. pkg is its package, as in "./cmd/balsa". The
// program is built once and then shared by all tests on this machine, so the caller must not modify it.
func (r Release) Build(t testing.TB, pkg string) string {
	t.Helper()
	return cached(t, r.Name+"-"+r.buildKey(t, pkg), filepath.Base(pkg), func(program string) {
		r.compile(t, pkg, program)
	})
}

// compile builds pkg as the file program.
//
// Go's cache knows a package by its folder. So an overlay shows the source in the same folder each time. With
// -trimpath the folder would not matter, but the standard library and gRPC would be compiled once more for that.
func (r Release) compile(t testing.TB, pkg, program string) {
	t.Helper()
	source := r.source(t)
	top, err := repository()
	if err != nil {
		t.Fatal(err)
	}
	shown := filepath.Join(top, "internal", "released", "testdata", r.Name)
	files := overlay{}
	// cgo runs in the package's directory, so that must exist. It stays empty, and git and go:embed ignore it.
	if err := errors.Join(os.MkdirAll(filepath.Join(shown, pkg), 0o755), files.show(source, shown),
		files.show(filepath.Join(top, Member), filepath.Join(shown, Member))); err != nil {
		t.Fatal(err)
	}
	build(t, shown, pkg, program, "-overlay", files.write(t))
}

// BuildToday builds a program from today's source, and returns its path.
func BuildToday(t testing.TB, pkg string) string {
	t.Helper()
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}").Output() // pkg is relative to it, not to the test
	if err != nil {
		t.Fatalf("find the module's directory: %v", err)
	}
	program := filepath.Join(t.TempDir(), filepath.Base(pkg))
	build(t, string(bytes.TrimSpace(module)), pkg, program)
	return program
}

func build(t testing.TB, dir, pkg, program string, flags ...string) {
	t.Helper()
	args := append([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", program}, flags...)
	cmd := exec.Command("go", append(args, pkg)...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build %s in %s: %v\n%s", pkg, dir, err, out)
	}
}

// overlay says where the files are that go build is shown in other places.
type overlay map[string]string

// show shows the files of the folder dir in the folder at.
func (o overlay) show(dir, at string) error {
	return fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			o[filepath.Join(at, name)] = filepath.Join(dir, name)
		}
		return err
	})
}

// write returns a file for the flag -overlay.
func (o overlay) write(t testing.TB) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "overlay.json")
	text, err := json.Marshal(map[string]overlay{"Replace": o})
	if err := errors.Join(err, os.WriteFile(name, text, 0o600)); err != nil {
		t.Fatal(err)
	}
	return name
}
