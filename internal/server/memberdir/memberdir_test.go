package memberdir

import (
	"errors"
	"io"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// snapshotName is spelled snap-1 in a scenario.
const snapshotName = "snap-0000000000000001-0000000000000001-0000000000000001"

var (
	files     = nosyncfs.OS()
	dataFiles = []string{
		"wal/wal-1", "wal/wal-2", "snapshots/" + snapshotName, "store/store-1/1.sst", "wal-summary", "epoch",
	}
)

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

// putMember creates a member whose files contain their own names.
func putMember(t *testing.T, fsys vfs.FS, dir string, incarnation uint64, names ...string) {
	check(t, fsys.MkdirAll(dir))
	_, err := datadir.Open(fsys, dir, datadir.Identity{ClusterID: 1, Member: 1, Incarnation: incarnation})
	check(t, err)
	for _, name := range names {
		at := path.Join(dir, name)
		check(t, fsys.MkdirAll(path.Dir(at)), datadir.WriteFile(fsys, at, strings.NewReader(name)))
	}
}

func expectFiles(t *testing.T, fsys vfs.FS, dir string) {
	t.Helper()
	for _, name := range dataFiles {
		f, err := fsys.Open(path.Join(dir, name))
		check(t, err)
		content, err := io.ReadAll(io.NewSectionReader(f, 0, 100))
		if check(t, err, f.Close()); string(content) != name {
			t.Fatalf("%s in %s has %q", name, dir, content)
		}
	}
}

// settle does what a start does, and expects a usable member in member/.
func settle(t *testing.T, d Dirs) datadir.State {
	t.Helper()
	s, err := datadir.InspectWithEtcd(d.FS, d.Data)
	switch check(t, err); s.Kind {
	case datadir.Moving:
		err = d.Move()
	case datadir.Swapped:
		_, err = d.SetAsideSwapped(s)
	}
	check(t, err)
	s, err = datadir.InspectWithEtcd(d.FS, d.Data)
	if err != nil || s.Kind != datadir.Usable || s.Dir != d.nested("") || !s.BlocksEtcd {
		t.Fatalf("got %+v, %v", s, err)
	}
	return s
}

// dyingFS fails all changes once its budget is spent.
type dyingFS struct {
	vfs.FS
	budget int
}

func (c *dyingFS) try(change func(string) error, name string) error {
	if c.budget--; c.budget < 0 {
		return errors.New("killed")
	}
	return change(name)
}

func (c *dyingFS) Remove(name string) error  { return c.try(c.FS.Remove, name) }
func (c *dyingFS) MkdirAll(dir string) error { return c.try(c.FS.MkdirAll, dir) }
func (c *dyingFS) SyncDir(dir string) error  { return c.try(c.FS.SyncDir, dir) }

func (c *dyingFS) Rename(from, to string) error {
	return c.try(func(string) error { return c.FS.Rename(from, to) }, from)
}

// eachKill calls do with larger budgets, until one suffices.
func eachKill(do func(dying vfs.FS)) {
	for n := 0; ; n++ {
		dying := &dyingFS{files, n}
		if do(dying); dying.budget >= 0 {
			return
		}
	}
}

func TestMoveIsKilled(t *testing.T) {
	long.Sweep(t)
	for _, wal := range []string{"inside", "linked", "flag", "ignored flag", "flag for the flat WAL"} {
		t.Run(wal, func(t *testing.T) {
			eachKill(func(dying vfs.FS) {
				d, disk := Dirs{FS: dying, Data: t.TempDir()}, t.TempDir()
				switch wal {
				case "inside":
					disk = d.nested("wal")
				case "linked":
					check(t, os.Symlink(disk, d.flat("wal")))
				case "flag":
					d.WAL = disk
					check(t, os.Symlink(disk, d.flat("wal")),
						os.WriteFile(path.Join(disk, datadir.WALOwnerName), []byte(d.Data+"\n"), 0o600))
				case "ignored flag":
					d.WAL, disk = disk, d.nested("wal")
				default:
					d.WAL, disk = d.flat("wal"), d.flat("wal")
				}
				putMember(t, files, d.Data, 1, append(dataFiles, datadir.MoveName)...)
				placeholder := strings.NewReader("This data directory belongs to Balsa.")
				check(t, files.MkdirAll(d.nested("")), datadir.WriteFile(files, d.nested("snap"), placeholder),
					datadir.StampPlaceholder(files, d.Data, false))
				d.Move()
				if !datadir.IsPresent(d.FS, d.flat("identity")) && !datadir.IsPresent(d.FS, d.nested("snap")) {
					t.Fatal("an older release would find an empty directory")
				}
				if !datadir.IsPresent(d.FS, d.nested("snap")) &&
					!datadir.IsPresent(d.FS, d.nested("wal/placeholder.wal")) {
					t.Fatal("etcd would start")
				}
				d.FS = files
				expectFiles(t, files, settle(t, d).Dir)
				if !datadir.IsPresent(d.FS, path.Join(disk, "wal-2")) {
					t.Fatalf("the WAL is not in %s", disk)
				}
				if left, _ := files.List(d.Data); wal == "inside" && !slices.Equal(left, []string{"member"}) {
					t.Fatalf("the data directory has %q", left)
				}
			})
		})
	}
}

// withoutEmptyDirs hides the directories that memfs cannot remove.
type withoutEmptyDirs struct{ vfs.FS }

func (f withoutEmptyDirs) List(dir string) ([]string, error) {
	names, err := f.FS.List(dir)
	return slices.DeleteFunc(names, func(name string) bool {
		inside, notDir := f.List(path.Join(dir, name))
		return notDir == nil && len(inside) == 0
	}), err
}

func TestMoveAfterPowerFailure(t *testing.T) {
	long.Sweep(t)
	disk := memfs.New()
	putMember(t, disk, "data", 1, append(dataFiles, datadir.MoveName)...)
	check(t, datadir.BlockEtcd(disk, "data/member")) // memfs cannot rename its directory atomically
	for _, crashed := range crashes.During(disk, func(d *memfs.FS) { check(t, Dirs{FS: d, Data: "data"}.Move()) }) {
		expectFiles(t, crashed, settle(t, Dirs{FS: withoutEmptyDirs{crashed}, Data: "data"}).Dir)
	}
}

func TestMoveKeepsAnotherWAL(t *testing.T) {
	other := t.TempDir()
	d := Dirs{FS: files, Data: t.TempDir(), WAL: path.Join(other, "wal")}
	putMember(t, files, other, 2, dataFiles...)
	putMember(t, files, d.Data, 1, dataFiles...)
	check(t, datadir.WriteFile(files, path.Join(d.WAL, "wal-1"), strings.NewReader("other")))
	if d.CheckMove() == nil || d.Move() == nil {
		t.Error("the move has accepted a WAL that may be the member's copy")
	}
	expectFiles(t, files, d.Data)
	if kept, _ := os.ReadFile(path.Join(d.WAL, "wal-1")); string(kept) != "other" {
		t.Errorf("the other WAL has %q", kept)
	}
}

// swap creates a flat member, and a restored one with these files in its member/.
func swap(t *testing.T, d Dirs, names ...string) {
	putMember(t, files, d.Data, 1, dataFiles...)
	putMember(t, files, d.nested(""), 2, names...)
	check(t, datadir.Origin{Kind: datadir.FromBackup}.Write(files, d.nested(""), 1),
		datadir.StampPlaceholder(files, d.nested(""), false))
}

func TestSetAsideIsKilled(t *testing.T) {
	long.Sweep(t)
	eachKill(func(dying vfs.FS) {
		d := Dirs{FS: dying, Data: t.TempDir()}
		swap(t, d)
		d.SetAsideFlat()
		d.FS = files
		if s := settle(t, d); s.Incarnation != 2 {
			t.Fatalf("the restore is hidden by %+v", s)
		}
		left, _ := files.List(d.Data)
		i := slices.IndexFunc(left, func(name string) bool { return strings.HasPrefix(name, datadir.ReplacedPrefix) })
		expectFiles(t, files, d.flat(left[i]))
	})
}

func TestOnlyFreshRestoreDisplaces(t *testing.T) {
	for _, isMarked := range []bool{false, true} {
		d := Dirs{FS: files, Data: t.TempDir()}
		swap(t, d, dataFiles...)
		check(t, datadir.SetMarker(files, d.flat(datadir.MoveName), isMarked))
		if s, err := datadir.InspectWithEtcd(files, d.Data); s.Kind != datadir.Mixed {
			t.Errorf("marked %v: got %s, %v", isMarked, s.Kind, err)
		}
	}
}

func TestRestoreOnVolumeIsNoSwap(t *testing.T) {
	d := Dirs{FS: files, Data: t.TempDir()}
	check(t, os.Symlink(t.TempDir(), d.flat("store")), files.MkdirAll(d.nested("")), d.Link(d.nested("")))
	putMember(t, files, d.nested(""), 2, "store/store-1/1.sst")
	check(t, datadir.Origin{Kind: datadir.FromBackup}.Write(files, d.nested(""), 1),
		datadir.StampPlaceholder(files, d.nested(""), false))
	if settle(t, d); !datadir.IsPresent(d.FS, d.flat("store/store-1")) {
		t.Error("the store has left its volume")
	}
}

func TestFlagNeverHidesTheWAL(t *testing.T) {
	d := Dirs{FS: files, Data: t.TempDir(), WAL: t.TempDir()}
	dir := d.nested("")
	check(t, files.MkdirAll(dir), d.Link(dir))
	putMember(t, files, dir, 1, dataFiles...)
	first := d.WAL
	d.WAL = t.TempDir()
	for _, isIgnored := range []bool{true, false} {
		check(t, d.Link(dir))
		if expectFiles(t, files, dir); d.IgnoresWAL(dir) != isIgnored {
			t.Errorf("IgnoresWAL is not %v", isIgnored)
		}
		check(t, datadir.MoveFiles(files, first, d.WAL, "wal-*"))
	}
}

func TestCopyDoesNotShareTheWAL(t *testing.T) {
	d, copied := Dirs{FS: files, Data: t.TempDir(), WAL: t.TempDir()}, Dirs{FS: files, Data: t.TempDir()}
	running, err := datadir.Acquire(files, d.nested(""))
	check(t, err, d.Link(running.Dir))
	putMember(t, files, running.Dir, 1, dataFiles...)
	check(t, os.CopyFS(copied.Data, os.DirFS(d.Data)))
	for _, copied.WAL = range []string{"", t.TempDir(), d.WAL} {
		if copied.Link(copied.nested("")) == nil {
			t.Errorf("with --wal-dir %q, the copy uses the WAL of its running original", copied.WAL)
		}
	}
	check(t, running.Release())
	if CheckOwnWAL(copied.nested("")) == nil {
		t.Error("a command may change the WAL through the copy")
	}
	if check(t, copied.Link(copied.nested(""))); CheckOwnWAL(running.Dir) == nil {
		t.Error("the original still owns the WAL")
	}
}

func TestFlatCopyDoesNotShareTheWAL(t *testing.T) {
	d, copied := Dirs{FS: files, Data: t.TempDir(), WAL: t.TempDir()}, Dirs{FS: files, Data: t.TempDir()}
	putMember(t, files, d.Data, 1, dataFiles...)
	check(t, datadir.MoveFiles(files, d.flat("wal"), d.WAL, "*"), d.Link(d.Data))
	expectFiles(t, files, d.Data)
	if check(t, os.CopyFS(copied.Data, os.DirFS(d.Data))); copied.Link(copied.Data) == nil {
		t.Error("the copy uses the WAL of its original")
	}
}

// TestWALIsLocked has no record of an owner, as if two containers had the same path.
func TestWALIsLocked(t *testing.T) {
	wal := t.TempDir()
	start := func() (*datadir.Locked, error) {
		dir, err := datadir.Acquire(files, t.TempDir())
		check(t, err, os.Symlink(wal, path.Join(dir.Dir, "wal")))
		return dir, LockWAL(dir)
	}
	first, err := start()
	check(t, err)
	second, err := start()
	if !errors.Is(err, vfs.ErrLocked) || CheckOwnWAL(second.Dir) == nil {
		t.Errorf("a second process may write the WAL: %v", err)
	}
	check(t, first.Release(), LockWAL(second), second.Release())
}

// TestMemberInMember is the result of "mv restored/member data/member" where that exists.
func TestMemberInMember(t *testing.T) {
	for want, names := range map[datadir.Kind][]string{datadir.Mixed: nil, datadir.Usable: dataFiles} {
		data := t.TempDir()
		check(t, datadir.BlockEtcd(files, datadir.Nested(data)))
		swap(t, Dirs{FS: files, Data: datadir.Nested(data)}, names...)
		if s, err := datadir.InspectWithEtcd(files, data); s.Kind != want || s.Incarnation != 1 {
			t.Errorf("got %+v, %v, want %s", s, err, want)
		}
	}
}
