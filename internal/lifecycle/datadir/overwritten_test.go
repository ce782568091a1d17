package datadir

import (
	"errors"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

const (
	copiedDir        = "data/member"
	restoredSnapshot = "snapshots/snap-0000000000000001-0000000000000002-0000000000000003"
	restoredStore    = "store/store-2/file"
	displacedSegment = "wal/wal-0000000000000001"
)

var (
	restoredID  = Identity{ClusterID: 2, Member: 1, Incarnation: 22}
	displacedID = Identity{ClusterID: 1, Member: 1, Incarnation: 11}
	// restoredContent has a middle that no digest covers.
	restoredContent = strings.Repeat("0123456789", digestBytes/4)
)

// copied is a member directory with a complete restore that has never run.
type copied struct {
	*memfs.FS
	t *testing.T
}

func newCopied(t *testing.T) copied {
	d := copied{memfs.New(), t}
	d.write(restoredSnapshot, restoredContent)
	d.write(restoredStore, "restored")
	d.write("store/store-2/another", "restored")
	check(t, Manifest{Identity: restoredID, PreviousIDs: []uint64{1}}.Write(d, copiedDir), ListRestoredFiles(d,
		copiedDir))
	return d
}

// write does not sync the file, as cp does not.
func (d copied) write(name, content string) {
	name = fspath.Join(copiedDir, name)
	check(d.t, d.MkdirAll(fspath.Dir(name)))
	d.Remove(name)
	file, err := d.Create(name)
	check(d.t, err)
	_, err = file.WriteAt([]byte(content), 0)
	check(d.t, err, file.Close())
}

func (d copied) remove(name string) { check(d.t, d.Remove(fspath.Join(copiedDir, name))) }

// ranAs adds the files that a start leaves.
func (d copied) ranAs(id Identity) {
	d.write(displacedSegment, "written")
	check(d.t, epochFile.Write(d, copiedDir, u64(5)), RevertEvidence{}.Write(d, copiedDir, id))
}

func detect(fsys vfs.FS) (State, error) {
	s, err := Inspect(fsys, copiedDir)
	if err != nil {
		return s, err
	}
	err = FailStop(fsys, func(fsys vfs.FS) error {
		if err := s.detectOverwrite(fsys, "data"); err != nil {
			return err
		}
		return s.detectIncompleteRestore(fsys)
	})
	return s, err
}

// TestRestoreOverAMember: only a complete restore displaces a member, and never the one that it has become itself.
func TestRestoreOverAMember(t *testing.T) {
	over := func(then func(copied)) func(copied) {
		return func(d copied) { d.ranAs(displacedID); then(d) }
	}
	withSnapshot := func(content string) func(copied) {
		return over(func(d copied) { d.write(restoredSnapshot, content) })
	}
	for name, test := range map[string]struct {
		change func(copied)
		want   Kind
	}{
		"by itself":                       {func(copied) {}, Usable},
		"with an operator's file":         {func(d copied) { d.write("store/notes", "") }, Usable},
		"after an interrupted start":      {func(d copied) { d.write(restoredStore, "") }, Usable},
		"with a corrupt list":             {func(d copied) { d.write(fileListName, "x") }, Usable},
		"with another unlisted file":      {func(d copied) { d.write(displacedSegment, "x") }, Usable},
		"without its snapshot":            {func(d copied) { d.remove(restoredSnapshot) }, Unusable},
		"over an unstarted restore":       {func(d copied) { d.write("store/store-1/file", "") }, Swapped},
		"over a member":                   {over(func(copied) {}), Swapped},
		"half set aside":                  {func(d copied) { check(t, d.MkdirAll("data/"+PartialName)) }, Swapped},
		"without its list":                {over(func(d copied) { d.remove(fileListName) }), Usable},
		"its list is corrupt":             {over(func(d copied) { d.write(fileListName, "x") }), Mixed},
		"a file is missing":               {over(func(d copied) { d.remove(restoredStore) }), Mixed},
		"a file is truncated":             {withSnapshot(restoredContent[:len(restoredContent)-10]), Mixed},
		"a file is empty":                 {withSnapshot(""), Mixed},
		"a file has another start":        {withSnapshot("x" + restoredContent[1:]), Mixed},
		"a file has another end":          {withSnapshot(restoredContent[:len(restoredContent)-1] + "x"), Mixed},
		"it has run, with an old release": {func(d copied) { d.ranAs(restoredID) }, Usable},
		"over the store of a member": {func(d copied) {
			check(t, ownerFile.Write(d, fspath.Join(copiedDir, StoreDir), displacedID.body()))
		}, Swapped},
		"the identity was not copied": {over(func(d copied) {
			check(t, Manifest{Identity: displacedID, PreviousIDs: []uint64{7}}.Write(d, copiedDir))
		}), Mixed},
		"it has run, and was copied again": {func(d copied) {
			d.ranAs(restoredID)
			check(t, RecordRelease(d, copiedDir))
		}, Mixed},
		"it has run, and its history is corrupt": {func(d copied) {
			d.ranAs(restoredID)
			d.write(historyFile.Name, "x")
			d.write("store/store-3/file", "")
		}, Usable},
		"it has run, and has no snapshot": {func(d copied) {
			d.ranAs(restoredID)
			d.remove(restoredSnapshot)
		}, Usable},
		"it has not run, and its store has changed": {func(d copied) {
			d.write(restoredStore, "")
			d.write("store/store-3/file", "")
		}, Usable},
		"it gets its state from a peer": {func(d copied) {
			d.remove(restoredSnapshot)
			d.write(ReplacingName, "")
		}, Usable},
		"a rollback comes first": {over(func(d copied) { d.write(Rollback.Clearing+"/file", "") }), RollingBack},
	} {
		d := newCopied(t)
		test.change(d)
		for fsys := range readfaults.Each(d) {
			s, err := detect(fsys)
			isRejected := s.Kind == Mixed || s.Kind == Unusable
			switch {
			case fsys.HasFailed() && (err != nil || s.Kind == Unreadable):
			case err != nil || s.Kind != test.want || s.IsOverwritten != (s.Kind == Swapped) ||
				isRejected != (s.Err != nil):
				t.Errorf("%s, %v: got %s (%v), and %v", name, fsys, s.Kind, s.Err, err)
			}
		}
	}
}

// TestMoveOverwritten: at each step, a power failure leaves the whole restore, or the whole old member.
func TestMoveOverwritten(t *testing.T) {
	d := newCopied(t)
	d.ranAs(displacedID)
	for _, name := range []string{"store/store-1/file", "store/store-2/old", "store/notes", "notes"} {
		d.write(name, "old")
	}
	list, err := readFileList(d, copiedDir)
	check(t, err)
	moved := []string{displacedSegment, "store/store-1/file", "store/store-2/old", epochFile.Name, historyFile.Name}
	isIn := func(fsys vfs.FS, dir string) func(string) bool {
		return func(name string) bool { return IsPresent(fsys, fspath.Join(dir, name)) }
	}
	move := func(fsys *memfs.FS) { check(t, MoveOverwritten(fsys, copiedDir, "data")) }
	for i, fsys := range crashes.During(d.FS, move) {
		changed, err := list.firstChanged(fsys, copiedDir)
		if slices.ContainsFunc(moved, isIn(fsys, "data/"+PartialName)) && (changed != "" || err != nil) {
			t.Fatalf("crash %d: the old member has moved, and %s is not durable: %v", i, changed, err)
		}
	}
	move(d.FS)
	for _, name := range slices.Concat(moved, []string{restoredSnapshot, restoredStore, "store/notes", "notes"}) {
		if want := slices.Contains(moved, name); isIn(d, "data/"+PartialName)(name) != want ||
			isIn(d, copiedDir)(name) == want {
			t.Errorf("%s has moved: %t", name, !want)
		}
	}
}

// TestFailedMoveIsReported: the caller would rename PartialName, and start the restore among the old member's files.
func TestFailedMoveIsReported(t *testing.T) {
	for at := 1; ; at++ {
		d, calls := newCopied(t), 0
		d.ranAs(displacedID)
		d.SetHook(func(op memfs.Op, _ string) error {
			if op == memfs.OpSync || op == memfs.OpSyncDir {
				if calls++; calls == at {
					return syscall.EIO
				}
			}
			return nil
		})
		if err := MoveOverwritten(d, copiedDir, "data"); (err != nil) != (calls >= at) {
			t.Errorf("call %d of %d has failed: got %v", at, calls, err)
		}
		if calls < at {
			return
		}
	}
}

// TestFileListIsComplete: a file that it lacks would be set aside as the old member's.
func TestFileListIsComplete(t *testing.T) {
	d := newCopied(t)
	d.write("notes", "an operator's")
	want, err := readFileList(d, copiedDir)
	check(t, err)
	for fsys := range readfaults.Each(d) {
		if ListRestoredFiles(fsys, copiedDir) != nil {
			continue
		}
		if got, err := readFileList(d, copiedDir); err != nil || !slices.Equal(got.entries, want.entries) {
			t.Errorf("%v: got %v, %v", fsys, got, err)
		}
	}
}

// TestFirstStartDeletesTheList: with it, the next start would take the member's new files for another member's.
func TestFirstStartDeletesTheList(t *testing.T) {
	d := newCopied(t)
	if _, err := NextEpoch(d, copiedDir, 1); err != nil || IsPresent(d, fspath.Join(copiedDir, fileListName)) {
		t.Errorf("the list is still there: %v", err)
	}
}

func TestMalformedFileList(t *testing.T) {
	body := sampleList.body()
	for i, b := range [][]byte{
		body[:7], body[:9], body[:len(body)-1], append(slices.Clone(body), 0),
		fileList{1, []listedFile{{name: "/a"}}}.body(), fileList{1, []listedFile{{name: "a/../../b"}}}.body(),
	} {
		if list, err := decodeFileList(b); !errors.Is(err, ErrCorrupt) {
			t.Errorf("%d is read as %v, %v", i, list, err)
		}
	}
}
