package memberdir

import (
	"path"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

const restoreIncarnation, oldIncarnation = 1, 2

func putWAL(t *testing.T, dir string, incarnation uint64) {
	log, err := wal.Open(files, dir, wal.Options{ID: incarnation, SegmentBytes: 1 << 20})
	check(t, err)
	check(t, log.Append([]wal.Save{{Group: 1, HardState: raft.HardState{CurrentTerm: 5}}}), log.Close())
}

func expectWAL(t *testing.T, dir string, incarnation uint64) {
	t.Helper()
	log, err := wal.Read(files, dir, wal.Options{ID: incarnation})
	check(t, err)
	defer log.Close()
	if term := log.Group(1).HardState.CurrentTerm; term != 5 {
		t.Fatalf("the WAL in %s has the term %d", dir, term)
	}
}

// newRestore returns a restore that has never run, and a --wal-dir with the WAL of an incarnation.
func newRestore(t *testing.T, incarnation uint64) Dirs {
	d := Dirs{FS: files, Data: t.TempDir(), WAL: t.TempDir()}
	putMember(t, files, d.nested(""), restoreIncarnation)
	check(t, datadir.Origin{Kind: datadir.FromBackup}.Write(files, d.nested(""), 1))
	putWAL(t, d.WAL, incarnation)
	create(t, d.WAL, datadir.WALPlaceholderName)
	return d
}

// TestOldWALIsSetAside, in one piece, also if any call fails and the start is repeated.
func TestOldWALIsSetAside(t *testing.T) {
	for at, isDone := 1, false; !isDone; at++ {
		d, fsys := newRestore(t, oldIncarnation), &failingFS{FS: files, at: at}
		_, _ = Dirs{FS: fsys, Data: d.Data, WAL: d.WAL}.SetAsideOldWAL(d.nested(""))
		isDone = fsys.failed == ""
		_, err := d.SetAsideOldWAL(d.nested(""))
		check(t, err, d.Link(d.nested("")))
		kept, _ := filepath.Glob(path.Join(d.WAL, datadir.ReplacedPrefix+"[0-9]*"))
		isEmpty, err := datadir.IsEmptyVolume(files, d.WAL)
		if len(kept) != 1 || !isEmpty || d.IgnoresWAL(d.nested("")) {
			t.Fatalf("with a failure of %q: kept %q; empty: %v, %v", fsys.failed, kept, isEmpty, err)
		}
		expectWAL(t, kept[0], oldIncarnation)
	}
}

// TestLargeRestoreMovesToWALDir: the restore of a large store comes with a WAL.
func TestLargeRestoreMovesToWALDir(t *testing.T) {
	d := newRestore(t, oldIncarnation)
	putWAL(t, d.nested(datadir.WALDir), restoreIncarnation)
	create(t, d.nested(""), datadir.SummaryName)
	movedTo, err := d.SetAsideOldWAL(d.nested(""))
	check(t, err, d.Link(d.nested("")))
	expectWAL(t, movedTo, oldIncarnation)
	expectWAL(t, d.WAL, restoreIncarnation)
}

func TestWALStaysUnlessItIsCertainlyOld(t *testing.T) {
	for name, test := range map[string]struct {
		incarnation uint64
		prepare     func(*testing.T, Dirs)
	}{
		"a copy of the restore has run": {restoreIncarnation, func(*testing.T, Dirs) {}},
		"the restore has run": {oldIncarnation, func(t *testing.T, d Dirs) {
			create(t, d.nested(""), "epoch")
		}},
		"it has lost its epoch": {oldIncarnation, func(t *testing.T, d Dirs) {
			create(t, d.nested(""), "history")
		}},
		"it is no restore": {oldIncarnation, func(t *testing.T, d Dirs) {
			check(t, datadir.Origin{Kind: datadir.Recovered}.Write(files, d.nested(""), 1))
		}},
		"its owner is in place": {oldIncarnation, func(t *testing.T, d Dirs) {
			owner := Dirs{FS: files, Data: t.TempDir(), WAL: d.WAL}
			putMember(t, files, owner.nested(""), oldIncarnation)
			check(t, owner.Link(owner.nested("")))
		}},
		"a server has locked it": {oldIncarnation, func(t *testing.T, d Dirs) {
			lock, err := lockWAL(d.WAL)
			check(t, err)
			t.Cleanup(func() { lock.Close() })
			if second, err := lockWAL(d.WAL); err == nil {
				defer second.Close()
				t.Skip("this system does not lock directories")
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			d := newRestore(t, test.incarnation)
			test.prepare(t, d)
			if movedTo, err := d.SetAsideOldWAL(d.nested("")); movedTo != "" || err != nil {
				t.Errorf("moved to %q: %v", movedTo, err)
			}
			expectWAL(t, d.WAL, test.incarnation)
		})
	}
}
