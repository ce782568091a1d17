// Package released gives tests what the releases of Balsa have left behind. This is their data folders, with a
// list of what is in them; the commands, flags and routes that they had; and their source. Tests compare today's
// code with it, so that an upgrade loses nothing.
//
// Each release has a folder in testdata with its name, which never changes. releases.txt lists the releases. The
// script "add" records a new one: it runs the same tests in the source of that release, where they write what they
// read otherwise (see Recording). It also runs package recorder, which makes the release write each Fixture.
package released

import (
	"embed"
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

//go:embed testdata
var files embed.FS

// Release is a version that users have.
type Release struct {
	Name   string
	Commit string // of its source
}

// All returns the releases, the newest last.
func All(t testing.TB) (all []Release) {
	t.Helper()
	text, err := files.ReadFile("testdata/releases.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) != 2 {
			t.Fatalf("testdata/releases.txt: %q is no name and commit", line)
		}
		all = append(all, Release{Name: fields[0], Commit: fields[1]})
	}
	if len(all) == 0 {
		t.Fatal("testdata/releases.txt names no release")
	}
	return all
}

// Latest returns the newest release. The script "add" compiles the tests of 0.2.0, which call it, with this package.
func Latest(t testing.TB) Release {
	t.Helper()
	all := All(t)
	return all[len(all)-1]
}

// Since returns the release of that name and all later ones, for tests of what earlier releases did not have.
func Since(t testing.TB, name string) []Release {
	t.Helper()
	all := All(t)
	i := slices.IndexFunc(all, func(r Release) bool { return r.Name == name })
	if i < 0 {
		t.Fatalf("testdata/releases.txt has no release %s", name)
	}
	return all[i:]
}

// Named returns the release of that name.
func Named(t testing.TB, name string) Release {
	t.Helper()
	return Since(t, name)[0]
}

// Text returns the text of that name that the release has left.
func (r Release) Text(t testing.TB, name string) string {
	t.Helper()
	b, err := files.ReadFile(path.Join("testdata", r.Name, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Recording returns the folder into which tests write what they check otherwise. It is empty unless a release is
// being added, and this is its source.
func Recording() string { return os.Getenv("RELEASED_RECORD") }

// Record writes a text that the release leaves.
func Record(t testing.TB, name, text string) {
	t.Helper()
	file := filepath.Join(Recording(), name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// Hold checks that today still has each line that a release has left in the text name. New lines may be added.
func Hold(t testing.TB, name string, today []string) {
	t.Helper()
	if Recording() != "" {
		Record(t, name, strings.Join(today, "\n")+"\n")
		return
	}
	for _, r := range All(t) {
		for line := range strings.Lines(r.Text(t, name)) {
			if line = strings.TrimSuffix(line, "\n"); !slices.Contains(today, line) {
				t.Errorf("%s had, and users rely on it: %s", r.Name, line)
			}
		}
	}
}
