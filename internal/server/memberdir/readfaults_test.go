package memberdir

import (
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/vfs"
)

// readTest is an operation on the files of a scenario. A file that is given by name has that name as its content.
type readTest struct {
	do    func(Dirs) error
	wal   string
	given []string
}

func (r readTest) run(t *testing.T, fsys vfs.FS) (tree map[string]string, _ error) {
	root := t.TempDir()
	defer os.RemoveAll(root)
	for _, line := range r.given {
		create(t, root, line)
	}
	d := Dirs{FS: fsys, Data: path.Join(root, "data")}
	if r.wal != "" {
		d.WAL = path.Join(root, r.wal)
	}
	err := r.do(d)
	return readTree(t, root), err
}

// check fails each read in turn. No file may be deleted or overwritten, and those of operators must stay in place. An
// operation that reports no error has put each file where it belongs.
func (r readTest) check(t *testing.T, operators ...string) {
	r.given = slices.Concat(r.given, operators)
	want, rejection := r.run(t, files)
	for fsys := range readfaults.Each(files) {
		tree, err := r.run(t, fsys)
		contents := slices.Collect(maps.Values(tree))
		for _, line := range r.given {
			isFile := !strings.Contains(line, " ")
			if isFile && !slices.Contains(contents, line) || slices.Contains(operators, line) && tree[line] != line {
				t.Errorf("%v: %s is gone", fsys, line)
			}
		}
		for name, content := range want {
			if err == nil && slices.Contains(r.given, content) && (tree[name] != content || rejection != nil) {
				t.Errorf("%v: there is no error, and %s is not at %s (%v)", fsys, content, name, rejection)
			}
		}
	}
}

func setAsideAll(d Dirs) error {
	_, err := d.SetAsideAll()
	return err
}

// TestFailedReadLeavesNoOldFileInTheWay: the migration would overwrite what an earlier one has kept.
func TestFailedReadLeavesNoOldFileInTheWay(t *testing.T) {
	readTest{setAsideAll, "", []string{"data/member.pre-balsa/snap/db"}}.check(t)
	readTest{setAsideAll, "disk", []string{"disk/member.pre-balsa/0-0.wal"}}.check(t)
}

func TestFailedReadLosesNoFile(t *testing.T) {
	long.Test(t)
	flat := []string{"data is 1", "data/wal/wal-1", "data/snapshots/snap-1", "data/store/store-1/1.sst"}
	nested := []string{"data/member is 2", "data/member/wal/wal-1", "data/member/snapshots/snap-1"}
	migrated := []string{"data/migration/committed is 3", "data/migration/committed/store/store-1/1.sst"}
	link := func(d Dirs) error { return d.Link(d.nested("")) }
	cleanUp := func(d Dirs) error { return d.CleanUpMigration(d.nested("")) }
	removeDB := func(d Dirs) error { return d.RemoveDB(d.flat("kept")) }
	for name, test := range map[string]readTest{
		"move":                     {Dirs.Move, "", flat},
		"move to --wal-dir":        {Dirs.Move, "disk", flat},
		"move onto another WAL":    {Dirs.Move, "disk", with(flat, "disk/wal-1")},
		"link to another WAL":      {link, "disk", with(nested, "disk/wal-1", "disk/placeholder.wal")},
		"link over a store":        {link, "", []string{"a/store-1", "data/store -> a", "data/member/store/store-1"}},
		"set aside a flat member":  {setAsideAll, "", with(flat, "data/member.pre-balsa/snap/db")},
		"set aside a nested one":   {setAsideAll, "", nested},
		"set aside --wal-dir":      {setAsideAll, "disk", with(nested, "disk/wal-2", "disk/0-0.wal")},
		"install a migration":      {Dirs.InstallMigration, "", migrated},
		"keep another's migration": {cleanUp, "", slices.Concat(nested, migrated)},
		"keep an operator's files": {cleanUp, "", with(nested, "data/migration/committed/snapshots/monday.db")},
		"remove the db":            {removeDB, "", []string{"data/member/snap/1.snap"}},
	} {
		t.Run(name, func(t *testing.T) {
			test.check(t, "data/notes", "data/snapshots/monday.db", "data/timeline/notes")
		})
	}
}
