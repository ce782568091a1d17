package datadir

import (
	"bytes"
	"errors"
	"maps"
	"os"
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// TestMirrorAfterPowerFailure: a file is whole, and a valid copy equals it. A repair from any other copy would undo a
// change.
func TestMirrorAfterPowerFailure(t *testing.T) {
	f, disk := File{Name: "f", Magic: "BALSATS1", BodyBytes: 3, Mirror: MirrorDir}, memfs.New()
	check(t, disk.MkdirAll("data"), f.Write(disk, "data", []byte("old")))
	changes := map[string]func(*memfs.FS){
		"write":  func(d *memfs.FS) { check(t, f.Write(d, "data", []byte("new"))) },
		"remove": func(d *memfs.FS) { check(t, f.Remove(d, "data")) },
		"heal":   func(d *memfs.FS) { check(t, f.Heal(d, "data", func(err error) { t.Error(err) })) },
	}
	for first := range changes {
		for second := range changes {
			mustExist := first != "remove" && second != "remove"
			for _, crashed := range crashes.Twice(disk, changes[first], changes[second]) {
				content, err := f.readIn(crashed, "data")
				if (err == nil || mustExist) && !isValid(content) {
					t.Fatalf("%s, then %s: the file is %q (%v)", first, second, content, err)
				}
				copied, _ := f.readIn(crashed, f.mirrorDir("data"))
				if isValid(copied) && !bytes.Equal(copied, content) {
					t.Fatalf("%s, then %s: the file is %q, and its copy %q", first, second, content, copied)
				}
			}
		}
	}
}

// mountsFS has each directory on its own disk.
type mountsFS struct{ vfs.FS }

func (m mountsFS) Rename(from, to string) error {
	if path.Dir(from) != path.Dir(to) {
		return syscall.EXDEV
	}
	return m.FS.Rename(from, to)
}

func TestMoveAfterPowerFailure(t *testing.T) {
	f, disk := File{Name: "f", Magic: "BALSATS1"}, memfs.New()
	check(t, disk.MkdirAll("from"), f.Write(disk, "from", nil))
	move := func(d *memfs.FS) { check(t, Move(mountsFS{d}, "from", "to")) }
	for _, crashed := range crashes.During(disk, move) {
		_, errFrom := f.Read(crashed, "from")
		_, errTo := f.Read(crashed, "to")
		if errFrom != nil && errTo != nil {
			t.Fatalf("the file is lost:\n%v", crashed)
		}
	}
}

// TestReplaceAfterPowerFailure: a directory that looked new would vote as an initial member.
func TestReplaceAfterPowerFailure(t *testing.T) {
	old, next := Identity{1, 1, 1}, Identity{1, 1, 2}
	for _, isLost := range []bool{false, true} {
		disk := memfs.New()
		if !isLost {
			check(t, disk.MkdirAll("data/wal"), WriteFile(disk, "data/wal/wal-1", strings.NewReader("old")))
			_, err := Open(disk, "data", old)
			check(t, err)
		}
		replace := func(d *memfs.FS) { check(t, Replace(d, "data", next, OfOperator, func() error { return nil })) }
		for _, crashed := range crashes.During(disk, replace) {
			s, err := Inspect(crashed, "data")
			check(t, err)
			hasWAL, _ := exists(crashed, "data/wal/wal-1")
			isUnchanged := s.Identity == old && hasWAL || isLost && s.Member == 0
			isComplete := s.Identity == next && s.Replacing && !hasWAL
			if !isUnchanged && !isComplete && s.Kind != Discarding {
				t.Fatalf("the directory is %q:\n%v", s.Kind, crashed)
			}
		}
	}
}

// TestDiscardAfterPowerFailure: no member starts on a part of its files, and an operator's files stay.
func TestDiscardAfterPowerFailure(t *testing.T) {
	const segment, backup = "data/wal/wal-1", "data/snapshots/monday.db"
	id, disk := Identity{1, 1, 1}, memfs.New()
	check(t, disk.MkdirAll("data/wal"), WriteFile(disk, segment, strings.NewReader("old")))
	_, err := Open(disk, "data", id)
	check(t, err, disk.MkdirAll("data/snapshots"), WriteFile(disk, backup, strings.NewReader("kept")))
	if Discard(disk, "data", Identity{1, 1, 2}) == nil {
		t.Fatal("another directory was discarded")
	}
	discard := func(d *memfs.FS) { check(t, Discard(d, "data", id)) }
	for _, crashed := range crashes.During(disk, discard) {
		s, err := Inspect(crashed, "data")
		check(t, err)
		hasWAL, _ := exists(crashed, segment)
		hasBackup, _ := exists(crashed, backup)
		if !hasBackup || !hasWAL && s.Kind != Discarding {
			t.Fatalf("the directory is %q:\n%v", s.Kind, crashed)
		}
	}
}

func TestRejectedReplaceChangesNothing(t *testing.T) {
	dir, errRejected := t.TempDir(), errors.New("rejected")
	putMember(t, dir, "old", Identity{1, 1, 1})
	before := contents(dir)
	err := Replace(nosyncfs.OS(), dir, Identity{1, 1, 2}, OfOperator, func() error { return errRejected })
	if !errors.Is(err, errRejected) || !maps.Equal(contents(dir), before) {
		t.Errorf("got %v and the files %q", err, contents(dir))
	}
}

// TestSecondReplaceCrashes: the files that are kept are those of one member.
func TestSecondReplaceCrashes(t *testing.T) {
	replace := func(fsys vfs.FS, dir string) error {
		return Replace(fsys, dir, Identity{1, 1, 3}, OfOperator, func() error { return nil })
	}
	for n := range 6 { // until the first files move
		dir, budget := t.TempDir(), n
		putMember(t, dir, "second", Identity{1, 1, 2})
		put(t, path.Join(dir, Replacement.Old), "first", SummaryName)
		if replace(crashFS{nosyncfs.OS(), &budget}, dir) == nil {
			t.Fatalf("crash %d: no error", n)
		}
		check(t, replace(nosyncfs.OS(), dir))
		if got := contents(dir)[path.Join(Replacement.Old, SummaryName)]; got != "second" {
			t.Fatalf("crash %d: keeps the %s member's file", n, got)
		}
	}
}

func TestRemoveAllKeepsTheTargetOfALink(t *testing.T) {
	target, link := t.TempDir(), path.Join(t.TempDir(), "link")
	put(t, target, "kept", "file")
	if err := os.Symlink(target, link); err != nil {
		t.Skip(err)
	}
	check(t, RemoveAll(nosyncfs.OS(), link))
	if contents(target)["file"] != "kept" {
		t.Error("the target's files are deleted")
	}
}

// TestBlockEtcdCrashes: the directory of etcd's db never exists without the placeholder.
func TestBlockEtcdCrashes(t *testing.T) {
	for n, err := 0, errCrash; errors.Is(err, errCrash); n++ {
		dir, budget := t.TempDir(), n
		err = BlockEtcd(crashFS{nosyncfs.OS(), &budget}, Nested(dir))
		has, _ := exists(nosyncfs.OS(), path.Join(Nested(dir), SnapDir))
		if (has || budget >= 0) && findPlaceholder(nosyncfs.OS(), dir) == "" {
			t.Fatalf("crash %d: got %v and the files %q", n, err, contents(dir))
		}
	}
}

// TestSetAsideFencedAfterPowerFailure: the old member never starts, and its files outlast two replacements.
func TestSetAsideFencedAfterPowerFailure(t *testing.T) {
	testSetAside(t, Fenced, "data/before-2-3", func(disk *memfs.FS) error { return Fence(disk, "data", 1, 2) })
}

func TestSetAsideDuplicateAfterPowerFailure(t *testing.T) {
	testSetAside(t, BootstrappedTwice, "data/before-1-3", func(disk *memfs.FS) error {
		return AloneFile.Write(disk, "data", []byte{4, 7: 0})
	})
}

func testSetAside(t *testing.T, kind Kind, keptDir string, mark func(*memfs.FS) error) {
	old, disk := Identity{1, 1, 3}, memfs.New()
	check(t, disk.MkdirAll("data/wal"), WriteFile(disk, "data/wal/wal-1", strings.NewReader("old")))
	_, err := Open(disk, "data", old)
	check(t, err, mark(disk))
	setAside := func(d *memfs.FS) {
		s, err := Inspect(d, "data")
		if s.Kind == kind {
			_, err = SetAside(d, s)
		} else if s.Kind != Empty {
			t.Fatalf("the directory is %q:\n%v", s.Kind, d)
		}
		check(t, err)
	}
	for _, crashed := range crashes.During(disk, setAside) {
		setAside(crashed)
		for i := range uint64(3) {
			check(t, Replace(crashed, "data", Identity{2, 2, 4 + i}, OfOperator, func() error { return nil }))
		}
		kept, err := Inspect(crashed, keptDir)
		check(t, err)
		if kept.Identity != old || kept.Kind != kind || readStart(crashed, keptDir+"/wal/wal-1") != "old" {
			t.Fatalf("the old files are incomplete:\n%v", crashed)
		}
	}
}
