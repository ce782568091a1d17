package datadir

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// crashFS fails every change once its budget is used up, as if the process had crashed.
type crashFS struct {
	vfs.FS
	budget *int
}

var errCrash = errors.New("crash")

func (c crashFS) try(change func() error) error {
	if *c.budget--; *c.budget < 0 {
		return errCrash
	}
	return change()
}

func (c crashFS) Rename(a, b string) error  { return c.try(func() error { return c.FS.Rename(a, b) }) }
func (c crashFS) Remove(name string) error  { return c.try(func() error { return c.FS.Remove(name) }) }
func (c crashFS) MkdirAll(dir string) error { return c.try(func() error { return c.FS.MkdirAll(dir) }) }
func (c crashFS) SyncDir(dir string) error  { return c.try(func() error { return c.FS.SyncDir(dir) }) }

func (c crashFS) Create(name string) (f vfs.File, err error) {
	return f, c.try(func() error { f, err = c.FS.Create(name); return err })
}

var memberFiles = []string{
	"wal/wal-1", "snapshots/snap-0000000000000001-0000000000000001-0000000000000001", "store/store-1/1.sst",
	SummaryName,
}

func put(t *testing.T, dir, content string, names ...string) {
	for _, name := range names {
		name = path.Join(dir, name)
		check(t, os.MkdirAll(path.Dir(name), 0o700), os.WriteFile(name, []byte(content), 0o600))
	}
}

func putMember(t *testing.T, dir, content string, id Identity) {
	check(t, os.MkdirAll(dir, 0o700))
	_, err := Open(nosyncfs.OS(), dir, id)
	check(t, err)
	put(t, dir, content, memberFiles...)
}

func contents(dir string) map[string]string {
	all := map[string]string{}
	fs.WalkDir(os.DirFS(dir), ".", func(name string, _ fs.DirEntry, _ error) error {
		if b, err := os.ReadFile(path.Join(dir, name)); err == nil && name != LockName {
			all[name] = string(b)
		}
		return nil
	})
	return all
}

type clusterName string

func (c clusterName) String() string { return string(c) }

// TestInstallCrashes interrupts each kind of installation at every operation, and repeats it.
func TestInstallCrashes(t *testing.T) {
	long.Sweep(t)
	old, next := Identity{1, 1, 1}, Identity{1, 1, 2}
	layouts := map[string]Layout{
		"replacement": Replacement, "restore": Restore, "migration": Migration,
		"recovery": Recovery(clusterName("a")),
	}
	for name, layout := range layouts {
		t.Run(name, func(t *testing.T) {
			install := func(fsys vfs.FS, dir string) error {
				if layout.Filling == "" {
					return Replace(fsys, dir, next, OfOperator, func() error { return nil })
				}
				in := Install{fsys, dir, layout}
				if _, err := os.Stat(path.Join(dir, "built")); err == nil {
					if err := in.Commit(path.Join(dir, "built")); err != nil {
						return err
					}
				}
				return in.Finish()
			}
			prepare := func() string {
				dir := t.TempDir()
				if put(t, dir, "operator", "peer.key", "audit/log"); layout.Clearing != "" {
					putMember(t, dir, "old", old)
				}
				if layout.Filling != "" {
					putMember(t, path.Join(dir, "built"), "new", next)
					check(t, os.MkdirAll(path.Join(dir, path.Dir(layout.Filling)), 0o700))
				}
				return dir
			}
			whole := prepare()
			check(t, install(nosyncfs.OS(), whole))
			want := contents(whole)
			if want["peer.key"] != "operator" || want["audit/log"] != "operator" ||
				layout.Clearing != "" && want[layout.Old+"/wal/wal-1"] != "old" || want["wal/wal-1"] == "old" {
				t.Fatalf("the result is %q", want)
			}
			for n := 0; ; n++ {
				dir, budget := prepare(), n
				if install(crashFS{nosyncfs.OS(), &budget}, dir); budget >= 0 {
					break
				}
				s, err := Inspect(nosyncfs.OS(), dir)
				check(t, err)
				if s.Kind == Usable { // a member would start, so it must have all of its files and none of the other's
					got, own := contents(dir), map[Identity]string{old: "old", next: want["wal/wal-1"]}[s.Identity]
					for _, name := range memberFiles {
						if got[name] != own {
							t.Fatalf("crash %d: %v starts with the %s file %s", n, s.Identity, got[name], name)
						}
					}
				}
				if s.Kind != Usable || s.Identity != next || layout.Filling != "" {
					check(t, install(nosyncfs.OS(), dir))
				}
				got := contents(dir)
				maps.DeleteFunc(got, func(name, _ string) bool { // these have no data
					return strings.HasSuffix(name, ".new") || name == layout.Old+"/"+ReplacingName
				})
				if !maps.Equal(got, want) {
					t.Fatalf("crash %d:\ngot  %q\nwant %q", n, got, want)
				}
			}
		})
	}
}

func TestInspect(t *testing.T) {
	fsys, id := nosyncfs.OS(), Identity{1, 2, 3}
	remove := func(names ...string) func(string) {
		return func(dir string) {
			for _, name := range names {
				check(t, os.RemoveAll(path.Join(dir, name)))
			}
		}
	}
	stop := func(s Stopped) func(string) { return func(dir string) { check(t, s.Write(fsys, dir, id)) } }
	for _, c := range []struct {
		want   Kind
		stops  condition.Kind
		change func(dir string)
	}{
		{Usable, "", func(string) {}},
		{Usable, "", remove(IdentityName)},
		{Empty, "", remove(Entries()...)},
		{NoWAL, "", remove(WALDir)},
		{Unidentified, condition.Unusable, remove(IdentityName, MirrorDir)},
		{Unidentified, condition.Unusable, func(dir string) { put(t, dir, "x", IdentityName, "mirror/identity") }},
		{Reverted, condition.Reverted, stop(Stopped{Reverts: []Revert{{1, 9}}})},
		{Superseded, condition.Superseded, stop(Stopped{Reverts: []Revert{{1, 0}}})},
		{Forked, condition.LostWrite, stop(Stopped{Reverts: []Revert{{1, 9}}, LostWrites: []LostWrite{{}}})},
		{Diverged, condition.Diverged, stop(Stopped{Divergences: []Divergence{{}}})},
		{Fenced, condition.Fenced, func(dir string) { check(t, Fence(fsys, dir, 1, 7)) }},
		{Usable, "", func(dir string) { check(t, Fence(fsys, dir, 6, 1)) }},
		{Discarding, condition.HalfReplaced, func(dir string) { put(t, dir, "", Replacement.Clearing) }},
		{RollingBack, condition.Invalid, func(dir string) { put(t, dir, "", Rollback.Clearing+"/x") }},
		{ForeignStore, condition.Unusable, func(dir string) {
			other := t.TempDir()
			putMember(t, other, "", Identity{1, 2, 4})
			check(t, ClaimStore(fsys, other), os.Rename(other+"/store/owner", dir+"/store/owner"))
		}},
	} {
		dir := t.TempDir()
		putMember(t, dir, "", id)
		check(t, ClaimStore(fsys, dir))
		c.change(dir)
		before := contents(dir)
		s, err := Inspect(fsys, dir)
		if check(t, err); s.Kind != c.want || condition.Of(s.Condition()) != c.stops ||
			!maps.Equal(contents(dir), before) {
			t.Errorf("got %q (%v), want %q (%s), and no change", s.Kind, s.Condition(), c.want, c.stops)
		}
	}
}
