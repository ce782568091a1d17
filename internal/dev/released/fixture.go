package released

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"strings"
	"testing"
)

// Fixture is a data directory in a state that a start must recognize: it has a marker file, or a directory swap was
// interrupted in it. The release itself has written it.
//
// Its files are a working directory. That has the data directory m0, and what a start needs besides: the directories of
// the other members, a backup or a recovery plan. All paths in the flags are relative to it. So are all addresses, in
// the flags and in the data: they are Unix sockets, so no member of a fixture can reach anything outside of it.
type Fixture struct {
	Name  string
	About string // how the state arose
	// Markers define the state.
	Markers []Marker
	// Library is set if Open or OpenHost has written the directory, and not a server. The fields below are then empty.
	Library bool `json:",omitempty"`

	// Flags are those of "balsa server" for each member, separated by spaces. The key is the member's name, which is
	// also that of its data directory.
	Flags map[string]string `json:",omitempty"`
	// Keys are the writes that were acknowledged.
	Keys map[string]string `json:",omitempty"`
	// Starts are alternatives: each runs on a fresh copy of the recorded files.
	Starts []Start `json:",omitempty"`

	packed string // the path in files
}

// Subject is the name of the member that a Fixture is about.
const Subject = "m0"

// Marker is a condition on the data directory of Subject:
//
//	PATTERN             a file or directory matches the pattern, as in filepath.Match
//	PATTERN OFFSET HEX  a matching file has these bytes at this offset
//	!MARKER             the opposite
//
// A pattern matches in the data directory and in its subdirectory member, so a marker holds for both layouts. With a
// leading slash, it matches only in the data directory.
type Marker string

// holds reports whether the condition is true for a data directory.
func (m Marker) holds(dir string) bool {
	if opposite, ok := strings.CutPrefix(string(m), "!"); ok {
		return !Marker(opposite).holds(dir)
	}
	var pattern, digits string
	var offset int
	fmt.Sscan(string(m), &pattern, &offset, &digits)
	names := matches(dir, pattern)
	if digits == "" {
		return len(names) > 0
	}
	want, err := hex.DecodeString(digits)
	for _, name := range names {
		if b, _ := os.ReadFile(name); err == nil && bytes.HasPrefix(b[min(offset, len(b)):], want) {
			return true
		}
	}
	return false
}

// matches returns the files that match the pattern of a Marker. A placeholder does not count as etcd's db.
func matches(dir, pattern string) []string {
	const db, dbBytesMin = "member/snap/db", 4096
	if info, err := os.Stat(filepath.Join(dir, db)); pattern == db && err == nil && info.Size() < dbBytesMin {
		return nil
	}
	flat, _ := filepath.Glob(filepath.Join(dir, pattern))
	if pattern == "/"+db && flat == nil { // releases up to 0.8.0 have recorded their placeholder under this name
		flat, _ = filepath.Glob(filepath.Join(dir, "member/snap/placeholder"))
	}
	if strings.HasPrefix(pattern, "/") {
		return flat
	}
	nested, _ := filepath.Glob(filepath.Join(dir, "member", pattern))
	return append(flat, nested...)
}

// Unmet returns the markers that are false for Subject in a working directory.
func Unmet(work string, markers []Marker) (unmet []Marker) {
	for _, m := range markers {
		if !m.holds(filepath.Join(work, Subject)) {
			unmet = append(unmet, m)
		}
	}
	return unmet
}

// Fixtures returns the fixtures of a release, sorted by name. 0.3.0 is the first to have any.
func (r Release) Fixtures(t testing.TB) (all []Fixture) {
	t.Helper()
	names, _ := fs.Glob(files, path.Join("testdata", r.Name, "fixtures", "*.json")) // the pattern is valid
	for _, name := range names {
		f := Fixture{packed: strings.TrimSuffix(name, ".json") + ".tar.gz"}
		text, err := files.ReadFile(name)
		if err == nil {
			err = json.Unmarshal(text, &f)
		}
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		all = append(all, f)
	}
	if len(all) == 0 {
		t.Fatalf("%s has no fixtures", r.Name)
	}
	return all
}

// Fixture returns the fixture of that name.
func (r Release) Fixture(t testing.TB, name string) Fixture {
	t.Helper()
	for _, f := range r.Fixtures(t) {
		if f.Name == name {
			return f
		}
	}
	t.Fatalf("%s has no fixture %s", r.Name, name)
	return Fixture{}
}

// Unpack returns a new working directory with the fixture's files, after it has checked the markers.
func (f Fixture) Unpack(t testing.TB) (work string) {
	t.Helper()
	packed, err := files.ReadFile(f.packed)
	if err != nil {
		t.Fatal(err)
	}
	work = WorkDir(t)
	unpackInto(t, packed, work)
	f.expectMarkers(t, work)
	return work
}

// MemberDir returns the directory that has the files of Subject, in a working directory where none is being moved.
// That is its data directory or, from 0.6.0 on, a server's subdirectory member.
func MemberDir(work string) string {
	flat := filepath.Join(work, Subject)
	nested := filepath.Join(flat, "member")
	if exists(filepath.Join(nested, "identity")) {
		return nested
	}
	return flat
}

func (f Fixture) expectMarkers(t testing.TB, work string) {
	t.Helper()
	if unmet := Unmet(work, f.Markers); len(unmet) > 0 || len(f.Markers) == 0 {
		t.Fatalf("fixture %s: of the markers %q, these are false: %q", f.Name, f.Markers, unmet)
	}
}

// WorkDir is like t.TempDir, whose path can be too long for a Unix socket.
func WorkDir(t testing.TB) string {
	t.Helper()
	dir, err := os.MkdirTemp("", "balsa")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return dir
}

// Record stores the fixture with the files of a working directory.
func (f Fixture) Record(t testing.TB, work string) {
	t.Helper()
	f.expectMarkers(t, work)
	text, err := json.MarshalIndent(f, "", "\t")
	if err != nil {
		t.Fatal(err)
	}
	Record(t, path.Join("fixtures", f.Name+".json"), string(text)+"\n")
	RecordFolder(t, path.Join("fixtures", f.Name), work)
}
