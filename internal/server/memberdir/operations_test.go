package memberdir

import (
	"errors"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// otherMember has its WAL in disk.
var otherMember = []string{"other is 2", "disk/wal-9", "other/wal -> disk", "disk of other"}

func with(lines []string, more ...string) []string { return slices.Concat(lines, more) }

func TestLinkNested(t *testing.T) {
	checkScenarios(t, func(d Dirs) error { return d.Link(d.nested("")) }, map[string]scenario{
		"nothing to link": {
			given: []string{"data/member/wal/wal-1", "data/store/x"},
			want:  []string{"no data/member/store", "no data/member/wal/member-dir"},
		},
		"a file in the way": {
			wal: "disk", given: []string{"data/member/", "disk"}, fails: "disk", want: []string{"no data/member/wal"},
		},
		"a new --wal-dir": {
			wal: "new/disk", given: []string{"data/member/wal/placeholder.wal", "data/member/wal.new -> stale"},
			want: []string{
				"data/member/wal -> /new/disk", "new/disk of data/member", "no data/member/wal.new",
				"data/member/wal/placeholder.wal => new/disk/placeholder.wal",
			},
		},
		"a --wal-dir in the data directory": {
			wal: "data/log", given: []string{"data/member/"}, want: []string{"data/member/wal -> ../log"},
		},
		"a --wal-dir that starts like the data directory": {
			wal: "data2", given: []string{"data/member/"}, want: []string{"data/member/wal -> /data2"},
		},
		"a member directory that is a link": {
			wal: "data/log", given: []string{"far/away/", "data/member -> far/away"},
			want: []string{"far/away/wal -> /data/log"},
		},
		"a WAL that has not moved": {
			wal: "disk", given: []string{"data/member/wal/wal-1", "disk/"}, want: []string{"no disk/member-dir"},
		},
		"a linked WAL that has not moved": {
			wal: "disk", given: []string{"old/wal-1", "data/member/wal -> old", "disk/"},
			want: []string{"data/member/wal -> /old", "old of data/member"},
		},
		"a linked WAL that was copied": {
			wal: "disk", given: []string{"old/wal-1", "data/member/wal -> old", "disk/wal-1"},
			want: []string{"data/member/wal -> /disk", "disk of data/member"},
		},
		"two WALs": {wal: "disk", given: []string{"data/member/wal/wal-1", "disk/wal-1"}, fails: "keep the newer one"},
		"the WAL of another member": {
			wal: "disk", given: with(otherMember, "data/member is 1"), fails: "its own WAL directory",
			want: []string{"no data/member/wal", "disk of other"},
		},
		"the WAL of a stopped original": {
			wal: "disk", given: with(otherMember, "data/member is 2"),
			want: []string{"data/member/wal -> /disk", "disk of data/member"},
		},
		"a link to the WAL of a stopped original": {
			given: with(otherMember, "data/member is 2", "data/member/wal -> disk"), fails: "its own WAL directory",
			want: []string{"disk of other"},
		},
		"the WAL of another member, for an empty directory": {
			wal: "disk", given: with(otherMember, "data/member/"), fails: "its own WAL directory",
		},
		"an owner without segments": {
			wal: "disk", given: []string{"other is 2", "disk/", "other/wal -> disk", "disk of other", "data/member/"},
			want: []string{"disk of data/member"},
		},
		"an owner without an identity": {
			wal: "disk", given: with(otherMember[1:], "data/member/"), want: []string{"disk of data/member"},
		},
		"an owner with another WAL": {
			wal:   "disk",
			given: []string{"other is 2", "other/wal/wal-1", "disk/wal-9", "disk of other", "data/member/"},
			want:  []string{"disk of data/member"},
		},
		"a disk that is not mounted": {given: []string{"data/member/wal -> disk"}, want: []string{"no disk"}},
		"volumes": {
			given: []string{
				"a/", "b/", "c/", "data/wal -> a", "data/snapshots -> b", "data/store -> c", "data/member/",
			},
			want: []string{
				"data/member/wal -> ../wal", "data/member/snapshots -> ../snapshots", "data/member/store -> ../store",
				"a of data/member",
			},
		},
		"volumes that would hide data or another volume": {
			given: []string{
				"a/", "b/", "c/", "data/snapshots -> a", "data/member/snapshots -> b", "data/store -> c",
				"data/member/store/store-1/1.sst",
			},
			want: []string{"data/member/snapshots -> /b"},
		},
	})
}

func TestLinkFlat(t *testing.T) {
	checkScenarios(t, func(d Dirs) error { return d.Link(d.Data) }, map[string]scenario{
		"its own WAL":     {wal: "disk", given: []string{"data/wal/wal-1", "disk/wal-1"}},
		"no WAL anywhere": {wal: "disk", given: []string{"data/wal/"}, want: []string{"no disk", "data/wal/"}},
		"a WAL that has moved": {
			wal: "disk", given: []string{"data/wal/", "disk/wal-1"},
			want:      []string{"data/wal -> /disk", "disk of data"},
			mayGiveUp: true,
		},
		"an operator's links": {
			given: []string{"disk/wal-1", "data/wal -> disk", "c/", "data/store -> c", "data/member/"},
			want:  []string{"no disk/member-dir", "no data/member/store"},
		},
		"an operator's link to the WAL of another member": {
			given: with(otherMember, "data/wal -> disk"), fails: "its own WAL directory",
		},
	})
}

var flatMember = []string{"data is 1", "data/wal/wal-1", "data/snapshots/snap-1", "data/store/store-1/1.sst"}

func TestMoveScenarios(t *testing.T) {
	long.Sweep(t)
	moved := []string{
		"data/member/identity", "no data/identity", "no data/move-to-member", "data/member/snap/placeholder",
		"data/member/placeholder-stamp", "no data/placeholder-stamp",
	}
	rest := with(moved, "data/snapshots/snap-1 => data/member/snapshots/snap-1",
		"data/store/store-1/1.sst => data/member/store/store-1/1.sst")
	checkScenarios(t, Dirs.Move, map[string]scenario{
		"beside other files": {
			given: with(flatMember, "data/wal/0-0.wal", "data/notes", "data/placeholder-stamp", "data/lock -> none"),
			want:  with(rest, "data/wal/wal-1 => data/member/wal/wal-1"), tidied: []string{"no data/lock"},
		},
		"to --wal-dir": {
			wal: "disk", given: flatMember,
			want: with(rest, "data/wal/wal-1 => disk/wal-1", "data/member/wal -> /disk", "disk of data/member"),
		},
		"with volumes": {
			given: []string{
				"data is 1", "a/wal-1", "b/snap-1", "c/store-1/1.sst", "data/wal -> a", "data/snapshots -> b",
				"data/store -> c", "d/", "data/member/store -> d",
			},
			want: with(moved, "data/member/wal -> ../wal", "data/member/snapshots -> ../snapshots", "data/wal -> /a",
				"data/store -> /c", "c/store-1/1.sst => d/store-1/1.sst"),
		},
		"another WAL in member": {
			given: with(flatMember, "data/member/wal/wal-1"), fails: "another WAL", want: []string{"data/identity"},
		},
		"another WAL in member, with --wal-dir": {
			wal: "disk", given: with(flatMember, "data/member/wal/wal-1"), fails: "another WAL",
		},
		"beside a member that was replaced": {
			given:  []string{"data is 1", "data/wal/", "data/corrupt/replaced/wal/wal-1"},
			want:   []string{"data/corrupt/replaced/wal/wal-1 => data/member/corrupt/replaced/wal/wal-1"},
			tidied: []string{"no data/wal"},
		},
		"an unmounted WAL": {given: []string{"data is 1", "data/wal/"}, want: with(moved, "data/wal")},
		"an empty directory": {
			given: []string{"data/move-to-member"}, want: []string{"no data/move-to-member", "no data/member/snap"},
		},
	})
}

// TestMoveStopsAtAFailedSafeguard: after a crash, the marker resumes the move, and the placeholders stop etcd.
func TestMoveStopsAtAFailedSafeguard(t *testing.T) {
	for at, isDone := 1, false; !isDone; at++ {
		fsys := &failingFS{FS: files, at: at}
		d := Dirs{FS: fsys, Data: t.TempDir()}
		putMember(t, files, d.Data, 1)
		err := d.Move()
		isDone = fsys.failed == "" || fsys.failed == "Rename "+d.flat("identity")
		isSafeguard := strings.HasPrefix(fsys.failed, "Create ")
		if isSafeguard && (err == nil || !datadir.IsPresent(files, d.flat("identity"))) {
			t.Errorf("the move continues after a failure of %s: %v", fsys.failed, err)
		}
	}
}

func TestSetAsideFlat(t *testing.T) {
	setAside := func(d Dirs) error {
		if has, _ := datadir.HasFlatData(files, d.Data); !has { // a start would not call it again
			return nil
		}
		_, err := d.SetAsideFlat()
		return err
	}
	checkScenarios(t, setAside, map[string]scenario{
		"swapped": {
			given: with(flatMember, "data/placeholder-stamp", "data/member/snapshots/snap-2"),
			want: []string{
				"data/replaced/identity", "no data/identity", "no data/placeholder-stamp",
				"data/wal/wal-1 => data/replaced/wal/wal-1", "data/snapshots/snap-1 => data/replaced/snapshots/snap-1",
				"data/store/store-1/1.sst => data/replaced/store/store-1/1.sst",
			},
			tidied: []string{"no data/wal", "no data/migration"},
		},
	})
}

func TestSetAsideAll(t *testing.T) {
	long.Sweep(t)
	setAside := func(d Dirs) error {
		name, err := d.SetAsideAll()
		if err == nil && name != "" && !datadir.IsPresent(files, d.flat(name)) {
			return errors.New("the result names no directory")
		}
		return err
	}
	etcd := []string{"data/member/snap/db", "data/member/wal/0-0.wal"}
	checkScenarios(t, setAside, map[string]scenario{
		"only etcd's files": {given: etcd, want: []string{"no data/replaced", "no data/migration"}},
		"only etcd's, in --wal-dir": {
			wal: "disk", given: with(etcd, "disk/0-0.wal"), want: []string{"no data/replaced"},
		},
		"a nested member": {
			given: with(etcd, "data/member is 1", "data/member/wal/wal-1", "data/member/wal/placeholder.wal",
				"data/member/placeholder-stamp", "data/placeholder-stamp"),
			want: []string{
				"data/replaced/identity", "no data/member/identity", "data/member/wal/wal-1 => data/replaced/wal/wal-1",
				"no data/member/wal/placeholder.wal", "no data/member/placeholder-stamp", "no data/placeholder-stamp",
			},
		},
		"a flat member": {
			wal: "disk", given: []string{"data/snapshots/snap-1"},
			want: []string{"data/snapshots/snap-1 => data/replaced/snapshots/snap-1"},
		},
		"segments in --wal-dir": {
			wal: "disk", given: with(etcd, "disk/wal-1", "disk/placeholder.wal", "disk/0-0.wal", "disk of data/member"),
			want: []string{"disk/wal-1 => data/replaced/wal/wal-1", "no disk/placeholder.wal", "no disk/member-dir"},
		},
		"a member with its WAL in --wal-dir": {
			wal:   "disk",
			given: []string{"data/member is 1", "disk/wal-1", "data/member/wal -> disk", "disk of data/member"},
			want:  []string{"disk/wal-1 => data/replaced/wal/wal-1", "no disk/member-dir"},
		},
		"a member with a link to its WAL": {
			given: []string{"data/member is 1", "disk/wal-1", "data/member/wal -> disk", "disk of data/member"},
			want:  []string{"disk/wal-1 => data/replaced/wal/wal-1"},
		},
		"the files of an earlier migration": {
			given: with(etcd, "data/member.pre-balsa/snap/db"),
			want:  []string{"data/member.pre-balsa/snap/db => data/replaced/member.pre-balsa/snap/db"},
		},
		"the WAL of an earlier migration": {
			wal: "disk", given: with(etcd, "disk/member.pre-balsa/0-0.wal", "data/member.pre-balsa/snap/db"),
			want: []string{
				"disk/member.pre-balsa/0-0.wal => data/replaced/member.pre-balsa/wal/0-0.wal",
				"data/member.pre-balsa/snap/db => data/replaced/member.pre-balsa/snap/db",
			},
		},
		"only the WAL of an earlier migration": {
			wal: "disk", given: with(etcd, "disk/member.pre-balsa/0-0.wal"),
			want: []string{"disk/member.pre-balsa/0-0.wal => data/replaced/member.pre-balsa/wal/0-0.wal"},
		},
		"the WAL of another member": {
			wal: "disk", given: with(otherMember, "data/member is 1"), fails: "its own WAL directory",
			want: []string{"data/member/identity", "disk of other"},
		},
		"a link to the WAL of another member": {
			given: with(otherMember, "data/member is 1", "data/member/wal -> disk"), fails: "its own WAL directory",
		},
	})
}

// TestLockedWALIsLeftAlone, even without a record of its owner. Each operation releases the locks that it takes.
func TestLockedWALIsLeftAlone(t *testing.T) {
	d := Dirs{FS: files, Data: t.TempDir(), WAL: t.TempDir()}
	create(t, d.WAL, "wal-1")
	create(t, d.Data, "member is 1")
	lock, err := lockWAL(d.WAL)
	check(t, err)
	_, errAside := d.SetAsideAll()
	for _, err := range []error{errAside, d.Link(d.nested(""))} {
		if !errors.Is(err, vfs.ErrLocked) {
			t.Errorf("got %v", err)
		}
	}
	check(t, lock.Close(), d.Link(d.nested("")), d.Move())
	dir, err := datadir.Acquire(files, d.nested(""))
	check(t, err, LockWAL(dir), d.Link(dir.Dir))
	if err := d.Move(); !errors.Is(err, vfs.ErrLocked) {
		t.Errorf("a move into a running member's directory returns %v", err)
	}
	check(t, dir.Release())
}

// TestLockWALWithoutAVolume takes no lock, and does not fail: a member may be waiting for its disk.
func TestLockWALWithoutAVolume(t *testing.T) {
	for _, wal := range []string{"wal/", "wal -> unmounted"} {
		dir, err := datadir.Acquire(files, t.TempDir())
		check(t, err)
		create(t, dir.Dir, wal)
		check(t, LockWAL(dir), CheckOwnWAL(dir.Dir), dir.Release())
	}
}

// TestTargets: a start inspects the directory again if they have changed.
func TestTargets(t *testing.T) {
	root, err := filepath.EvalSymlinks(t.TempDir())
	check(t, err, os.Mkdir(path.Join(root, "disk"), 0o700))
	create(t, root, "member/wal/")
	create(t, root, "member/store -> disk")
	want := []string{path.Join(root, "member/wal"), "", path.Join(root, "disk")}
	if got := Targets(path.Join(root, "member")); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
