package restore

import (
	"cmp"
	"os"
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
)

// TestFailedReadAdmitsNoRestore: a restore overwrites or deletes what it has taken for nothing, or for its own.
func TestFailedReadAdmitsNoRestore(t *testing.T) {
	for _, test := range []struct {
		file      string
		hasMember bool
	}{
		{"notes", false}, {"member/notes", false}, {"member/wal/wal-1", false}, {"member/snapshots/monday.db", false},
		{"member/wal/wal-1", true},
		{"member/" + datadir.Restore.Old + "/epoch", true}, // a crash has left it after the last restore
	} {
		data := t.TempDir()
		member, file := datadir.Nested(data), filepath.Join(data, test.file)
		err := cmp.Or(os.MkdirAll(member, 0o700), os.MkdirAll(filepath.Dir(file), 0o700),
			os.WriteFile(file, nil, 0o600))
		if err == nil && test.hasMember {
			_, err = datadir.Open(nosyncfs.OS(), member, datadir.Identity{ClusterID: 1, Member: 1, Incarnation: 1})
		}
		if err != nil {
			t.Fatal(err)
		}
		for fsys := range readfaults.Each(nosyncfs.OS()) {
			dir, err := datadir.MemberDir(fsys, data)
			in := datadir.Install{FS: fsys, Dir: dir, Layout: datadir.Restore}
			if cmp.Or(err, checkEmpty(in), checkEmptyBeside(memberdir.Dirs{FS: fsys, Data: data}, dir)) == nil {
				t.Errorf("%v: a directory with %s counts as empty", fsys, test.file)
			}
		}
	}
}
