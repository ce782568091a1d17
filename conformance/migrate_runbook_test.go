package conformance

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestMigrateRestoreRunbook restores a migrated cluster with etcdutl, and replaces only the subdirectory member.
func TestMigrateRestoreRunbook(t *testing.T) {
	s := newMigration(t, "3.7", 3, false)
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
		s.running[m].kill()
		restored, member := filepath.Join(t.TempDir(), "restored"), ""
		args := []string{"snapshot", "restore", file, "--data-dir", restored}
		for _, f := range s.flags[m] {
			if name, value, _ := strings.Cut(f, "="); name == "--data-dir" {
				member = filepath.Join(value, "member")
			} else if slices.Contains([]string{"--name", "--initial-cluster", "--initial-advertise-peer-urls"}, name) {
				args = append(args, f)
			}
		}
		mustRun(t, filepath.Join(programs, "etcdutl-3.7"), args...)
		if err := errors.Join(os.RemoveAll(member), os.Rename(filepath.Join(restored, "member"), member)); err != nil {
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
