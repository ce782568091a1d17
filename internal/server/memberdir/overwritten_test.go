package memberdir

import (
	"io"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	memberPath       = "data/member"
	restoredSnapshot = "snapshots/snap-0000000000000001-0000000000000001-0000000000000002"
)

// filesBelow returns the contents of the files below dir, by their relative names.
func filesBelow(t *testing.T, fsys vfs.FS, dir string) map[string]string {
	all := map[string]string{}
	names, err := fsys.List(dir)
	check(t, err)
	for _, name := range names {
		at := path.Join(dir, name)
		if _, err := fsys.List(at); err == nil {
			for inner, content := range filesBelow(t, fsys, at) {
				all[path.Join(name, inner)] = content
			}
			continue
		}
		f, err := fsys.Open(at)
		check(t, err)
		content, err := io.ReadAll(io.NewSectionReader(f, 0, 1<<20))
		check(t, err, f.Close())
		all[name] = string(content)
	}
	return all
}

// restoreOf returns the files of a restore with a store.
func restoreOf(t *testing.T, incarnation uint64, table string) map[string]string {
	disk := memfs.New()
	putMember(t, disk, "new", incarnation, restoredSnapshot, "store/store-1/"+table)
	id := datadir.Identity{ClusterID: 1, Member: 1, Incarnation: incarnation}
	check(t, datadir.Manifest{Identity: id, PreviousIDs: []uint64{9}}.Write(disk, "new"),
		datadir.ListRestoredFiles(disk, "new"))
	return filesBelow(t, disk, "new")
}

// copyIn overwrites files as cp does, without an fsync.
func copyIn(t *testing.T, disk vfs.FS, files map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(files)) {
		at := path.Join(memberPath, name)
		check(t, disk.MkdirAll(path.Dir(at)))
		f, err := disk.Open(at)
		if err != nil {
			f, err = disk.Create(at)
		}
		check(t, err, f.Truncate(0))
		_, err = f.WriteAt([]byte(files[name]), 0)
		check(t, err, f.Close())
	}
}

// runMember leaves the files of a start, with the operator's among them.
func runMember(t *testing.T, disk vfs.FS, incarnation uint64) {
	putMember(t, disk, memberPath, incarnation, dataFiles[:len(dataFiles)-1]...)
	putMember(t, disk, memberPath, incarnation, "snapshots/monday.db")
	_, err := datadir.NextEpoch(disk, memberPath, 1)
	id := datadir.Identity{ClusterID: 1, Member: 1, Incarnation: incarnation}
	check(t, err, datadir.RevertEvidence{}.Write(disk, memberPath, id), datadir.BlockEtcd(disk, memberPath))
}

func kindOf(t *testing.T, disk vfs.FS) datadir.Kind {
	t.Helper()
	s, err := datadir.InspectWithEtcd(disk, "data")
	check(t, err)
	return s.Kind
}

func setAsideSwapped(fsys vfs.FS) error {
	s, err := datadir.InspectWithEtcd(fsys, "data")
	if err != nil || s.Kind != datadir.Swapped {
		return err
	}
	_, err = Dirs{FS: fsys, Data: "data"}.SetAsideSwapped(s)
	return err
}

// expectRestored expects only the restore in the member directory, and the old member's data beside it.
func expectRestored(t *testing.T, disk vfs.FS, restore map[string]string) {
	t.Helper()
	want := maps.Clone(restore)
	want["snapshots/monday.db"] = "snapshots/monday.db"
	got := filesBelow(t, disk, memberPath)
	maps.DeleteFunc(got, func(_, content string) bool { return datadir.IsPlaceholder(content) })
	if !maps.Equal(got, want) {
		t.Fatalf("got the files %q", slices.Sorted(maps.Keys(got)))
	}
	kept := slices.Collect(maps.Values(filesBelow(t, disk, "data")))
	for _, name := range dataFiles[:len(dataFiles)-1] {
		if !slices.Contains(kept, name) {
			t.Fatalf("the old member's %s is gone", name)
		}
	}
}

func overwrittenMember(t *testing.T) (*memfs.FS, map[string]string) {
	disk, restore := memfs.New(), restoreOf(t, 8, "2.sst")
	runMember(t, disk, 7)
	copyIn(t, disk, restore)
	return disk, restore
}

// TestOverwrittenMemberAfterPowerFailure: once a file of the old member has moved, the restore is durable.
func TestOverwrittenMemberAfterPowerFailure(t *testing.T) {
	disk, restore := overwrittenMember(t)
	start := func(d *memfs.FS) { _ = setAsideSwapped(d) } // memfs cannot rename the directory at the end
	for _, crashed := range crashes.Twice(disk, start, start) {
		if !datadir.IsPresent(crashed, "data/"+datadir.PartialName) { // the copy may be lost
			continue
		}
		start(crashed)
		expectRestored(t, crashed, restore)
	}
}

func TestOverwrittenMemberAfterFailedRead(t *testing.T) {
	base, restore := overwrittenMember(t)
	for fsys := range readfaults.Each(nil) {
		disk := base.KillClone()
		fsys.FS = disk
		if s, err := datadir.InspectWithEtcd(fsys, "data"); err == nil && s.Err == nil && s.Kind != datadir.Swapped {
			t.Fatalf("%v: got %s", fsys, s.Kind)
		}
		_ = datadir.MoveOverwritten(fsys, memberPath, "data")
		_ = setAsideSwapped(disk)
		expectRestored(t, disk, restore)
	}
}

func TestPartialCopyOfRestore(t *testing.T) {
	restore := restoreOf(t, 8, "2.sst")
	for name, content := range restore {
		for _, isTruncated := range []bool{false, true} {
			disk, partial := memfs.New(), maps.Clone(restore)
			delete(partial, name)
			if isTruncated {
				partial[name] = content[:len(content)/2]
			}
			runMember(t, disk, 7)
			check(t, datadir.ClaimStore(disk, memberPath))
			copyIn(t, disk, partial)
			want := datadir.Mixed
			if name == "restored-files" && !isTruncated {
				want = datadir.ForeignStore
			}
			if got := kindOf(t, disk); got != want {
				t.Errorf("without all of %s: got %s", name, got)
			}
		}
	}
	disk := memfs.New()
	maps.DeleteFunc(restore, func(name, _ string) bool { return !strings.HasSuffix(name, datadir.IdentityName) })
	copyIn(t, disk, restore)
	if got := kindOf(t, disk); got != datadir.Unusable {
		t.Errorf("with only the identity: got %s", got)
	}
}

// TestRestoreKeepsItsOwnWrites: 0.7.0 leaves the file list in place, and so does a second copy of the same restore.
func TestRestoreKeepsItsOwnWrites(t *testing.T) {
	disk, restore := memfs.New(), restoreOf(t, 8, "2.sst")
	copyIn(t, disk, restore)
	runMember(t, disk, 8)
	if datadir.IsPresent(disk, memberPath+"/restored-files") {
		t.Error("the file list has outlived the first start")
	}
	copyIn(t, disk, restore)
	if got := kindOf(t, disk); got != datadir.Usable {
		t.Errorf("after another release: got %s", got)
	}
	check(t, datadir.RecordRelease(disk, memberPath))
	if got := kindOf(t, disk); got != datadir.Mixed {
		t.Errorf("after this release: got %s", got)
	}
}

func TestRestoreOverUnusedRestore(t *testing.T) {
	disk := memfs.New()
	copyIn(t, disk, restoreOf(t, 7, "1.sst"))
	if got := kindOf(t, disk); got != datadir.Usable {
		t.Errorf("one restore: got %s", got)
	}
	copyIn(t, disk, restoreOf(t, 8, "2.sst"))
	if got := kindOf(t, disk); got != datadir.Swapped {
		t.Errorf("two restores: got %s", got)
	}
}
