package memberdir

import (
	"errors"
	"os"
	"path"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/crashes"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
	"github.com/balsa-raft/balsa/vfs/memfs"
)

// operatorsFiles are in directories that a flat member has too.
var operatorsFiles = []string{
	"data/snapshots/monday.db", "data/snapshots/snap-20270101", "data/store/store-20270101", "data/mirror/notes",
	"data/copies/db", "data/timeline/log", "data/host/key", "data/migration/before.db", "data/corrupt/db",
}

func TestOperatorsFilesStay(t *testing.T) {
	long.Sweep(t)
	checkScenarios(t, Dirs.Move, map[string]scenario{
		"move": {
			given: with(flatMember, operatorsFiles[:3]...),
			want: []string{
				"data/wal/wal-1 => data/member/wal/wal-1", "data/snapshots/snap-1 => data/member/snapshots/snap-1",
				"data/store/store-1/1.sst => data/member/store/store-1/1.sst",
			},
		},
		"a second move": {given: []string{"data/member is 1", "data/member/placeholder-stamp", "data/timeline"},
			want: []string{"data/member/placeholder-stamp"}},
	})
	checkScenarios(t, func(d Dirs) error { _, err := d.SetAsideAll(); return err }, map[string]scenario{
		"first migration": {given: with(operatorsFiles, "data/identity"), want: []string{"no data/replaced"}},
		"second migration": {
			given: with(operatorsFiles, "data/history", "data/member is 1"), want: []string{"data/replaced/identity"},
		},
	})
	checkScenarios(t, func(d Dirs) error { return d.Link(d.nested("")) }, map[string]scenario{
		"an empty volume for etcd's backups": {
			given: []string{"nfs/", "data/snapshots -> nfs", "data/member/", "data/member.pre-balsa/"},
			want:  []string{"no data/member/snapshots"},
		},
		"a volume with backups": {
			given: []string{"nfs/monday.db", "data/snapshots -> nfs", "data/member/"},
			want:  []string{"no data/member/snapshots"},
		},
	})
	checkScenarios(t, func(d Dirs) error { return d.RemoveDB(d.flat("kept")) }, map[string]scenario{
		"a backup beside the db": {
			given: []string{"data/member/snap/db", "data/member/snap/monday.db", "data/kept/db"},
			want:  []string{"no data/member/snap/db", "data/member/snap/monday.db => data/kept/monday.db"},
		},
	})
}

func commitMigration(t *testing.T, fsys vfs.FS, d Dirs) {
	putMember(t, fsys, d.flat(datadir.Migration.Filling), 1, dataFiles...)
	kept := d.flat(datadir.EtcdFilesDir)
	check(t, fsys.MkdirAll(kept), datadir.SetMarker(fsys, path.Join(kept, "db"), true))
}

// resumeMigration does what a start does, and expects the whole member in member/.
func resumeMigration(t *testing.T, d Dirs) {
	t.Helper()
	s, err := datadir.InspectWithEtcd(d.FS, d.Data)
	check(t, err)
	if s.Kind == datadir.Etcd {
		check(t, d.InstallMigration())
	}
	dir := settle(t, d).Dir
	check(t, d.CleanUpMigration(dir))
	expectFiles(t, d.FS, dir)
	if left, _ := datadir.List(d.FS, d.flat(datadir.Migration.Filling)); len(left) > 0 {
		t.Fatalf("the migration has left %q", left)
	}
}

func TestMigrationIsKilled(t *testing.T) {
	long.Sweep(t)
	for name, install := range map[string]func(Dirs) error{
		"today": Dirs.InstallMigration, "with --wal-dir": Dirs.InstallMigration,
		"0.6.0": func(d Dirs) error {
			check(t, datadir.SetMarker(files, d.flat(datadir.MoveName), true))
			return errors.Join(d.migration().Finish(), d.Move())
		},
		"today, and then 0.6.0": func(d Dirs) error {
			d.InstallMigration()
			d.FS = files
			if !datadir.IsMigrating(files, d.Data) || datadir.IsPresent(files, d.nested("identity")) {
				return nil
			}
			return errors.Join(datadir.SetMarker(files, d.flat(datadir.MoveName), true), d.migration().Finish())
		},
	} {
		t.Run(name, func(t *testing.T) {
			eachKill(func(dying vfs.FS) {
				root := t.TempDir()
				d := Dirs{FS: dying, Data: path.Join(root, "data")}
				if name == "with --wal-dir" {
					d.WAL = path.Join(root, "disk")
				}
				for _, file := range operatorsFiles {
					create(t, root, file)
				}
				commitMigration(t, files, d)
				install(d)
				d.FS = files
				resumeMigration(t, d)
				if moved := (scenario{given: operatorsFiles}).unmet(readTree(t, root)); len(moved) > 0 {
					t.Fatalf("want %q", moved)
				}
			})
		})
	}
}

func TestMigrationAfterPowerFailure(t *testing.T) {
	long.Sweep(t)
	disk := memfs.New()
	commitMigration(t, disk, Dirs{Data: "data"})
	check(t, datadir.BlockEtcd(disk, "data/member")) // memfs cannot rename its directory atomically
	install := func(d *memfs.FS) { check(t, Dirs{FS: d, Data: "data"}.InstallMigration()) }
	for _, crashed := range crashes.During(disk, install) {
		resumeMigration(t, Dirs{FS: withoutEmptyDirs{crashed}, Data: "data"})
	}
}

// TestWALFollowsItsPlaceholder: after etcd's recipes for a new WAL disk, the old directory may be deleted.
func TestWALFollowsItsPlaceholder(t *testing.T) {
	long.Sweep(t)
	for _, copied := range [][]string{{"placeholder.wal"}, {"wal-1", "wal-2"}} {
		eachKill(func(dying vfs.FS) {
			d := Dirs{FS: dying, Data: t.TempDir(), WAL: t.TempDir()}
			dir := d.nested("")
			putMember(t, files, dir, 1, slices.Concat(dataFiles, []string{"wal/placeholder.wal"})...)
			for _, name := range copied {
				check(t, datadir.Copy(files, path.Join(dir, "wal", name), path.Join(d.WAL, name)))
			}
			d.Link(dir)
			d.FS = files
			check(t, d.Link(dir), os.RemoveAll(d.nested("wal")), d.Link(dir))
			expectFiles(t, files, dir)
		})
	}
}
