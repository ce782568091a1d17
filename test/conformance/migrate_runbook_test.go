package conformance

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestMigrateRestoreRunbook restores a migrated cluster with etcdutl, and replaces only the subdirectory member.
func TestMigrateRestoreRunbook(t *testing.T) {
	t.Run("default", func(t *testing.T) { restoreRunbook(t, false) })
	t.Run("wal-dir", func(t *testing.T) { restoreRunbook(t, true) }) // only the servers get the flag
}

func restoreRunbook(t *testing.T, walDir bool) {
	s := newMigration(t, "3.7", 3, walDir)
	startAll := func() {
		for _, m := range s.members {
			s.restart(t, m, true, balsaServer()...)
		}
		for _, m := range s.members {
			m.await(t, s.cluster)
		}
	}
	startAll()
	s.fill(t, 2)
	file := filepath.Join(t.TempDir(), "etcd.db")
	mustRun(t, etcdctlProgram("3.7"), "--endpoints", s.members[0].endpoint, "snapshot", "save", file)
	s.fill(t, 5)
	for _, m := range s.members {
		s.running[m].Kill()
		restored, member := filepath.Join(t.TempDir(), "restored"), filepath.Join(s.running[m].Dir, "member")
		restoreByEtcdutl(t, s.running[m], file, restored)
		err := errors.Join(os.RemoveAll(member), os.RemoveAll(s.running[m].Flag("--wal-dir")),
			os.Rename(filepath.Join(restored, "member"), member))
		if err != nil {
			t.Fatal(err)
		}
	}
	startAll()
	for _, m := range s.members {
		r, err := m.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("key"), RangeEnd: []byte("kez")})
		if err != nil || len(r.Kvs) != 2 {
			t.Errorf("got %d keys (%v), want the 2 of the snapshot", len(r.GetKvs()), err)
		}
	}
}
