// Package released gives tests the recorded artifacts of Balsa's releases: the data directories of each, with a list of
// the contents; and of the latest, also its commands, routes, exit codes and source. Tests compare the current code
// with them, so that an upgrade loses nothing. exceptions.txt lists the intended breaks since the latest release.
//
// Each release has a directory in testdata with its name, which never changes. releases.txt lists the releases. The
// script "add" records a new one: it runs the same tests in that release's source, where they write the files that they
// otherwise read (see Recording). It also runs package recorder, which makes the release write each Fixture.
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

// Release is a published version.
type Release struct {
	Name   string
	Commit string // the commit of its source as one module, before release/split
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
			t.Fatalf("testdata/releases.txt: %q is not a name and a commit", line)
		}
		all = append(all, Release{Name: fields[0], Commit: fields[1]})
	}
	if len(all) == 0 {
		t.Fatal("testdata/releases.txt names no release")
	}
	return all
}

// Latest returns the newest release.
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

// Text returns the named text that was recorded from the release.
func (r Release) Text(t testing.TB, name string) string {
	t.Helper()
	b, err := files.ReadFile(path.Join("testdata", r.Name, name))
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// Recording returns the directory into which tests write what they otherwise check. It is empty unless the tests run in
// the source of a release that is being added.
func Recording() string { return os.Getenv("RELEASED_RECORD") }

// Record records a text for the release.
func Record(t testing.TB, name, text string) {
	t.Helper()
	file := filepath.Join(Recording(), name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}
