package conformance

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

func (s *migration) rollBack(t *testing.T, flags []string, members ...*member) {
	for _, m := range members {
		s.running[m].Stop()
		s.exitCode(t, m)
	}
	for _, m := range members {
		command := []string{"migrate", "rollback", "--etcdutl", filepath.Join(programs, "etcdutl-3.7")}
		mustRun(t, balsaServer()[0], slices.Concat(command, flags, []string{"--"}, s.flags[m])...)
		s.restart(t, m, true, etcdOf(t, "3.7"))
	}
}

func (s *migration) awaitKeys(t *testing.T, m *member, keys int, revisionMin int64) {
	t.Helper()
	s.eventually(t, fmt.Sprint(keys, " keys"), func(ctx context.Context) error {
		r, err := m.kv.Range(ctx, &pb.RangeRequest{Key: []byte("key"), RangeEnd: []byte("kez")})
		if err == nil && (len(r.Kvs) != keys || r.Header.Revision < revisionMin) {
			t.Fatalf("got %d keys at revision %d, want %d at %d", len(r.Kvs), r.Header.Revision, keys, revisionMin)
		}
		return err
	})
}

// TestRollbackCommand rolls back without one member, and migrates again while that one still runs the old cluster.
func TestRollbackCommand(t *testing.T) {
	t.Parallel()
	s := newMigration(t, "3.7", 3, true)
	s.fill(t, 2)
	_, err := s.members[0].lease.LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: 1, TTL: 3600})
	noError(t, err)
	_, err = s.members[0].kv.Put(t.Context(), &pb.PutRequest{Key: []byte("leased"), Lease: 1})
	noError(t, err)
	expectLease := func(m *member, isKept bool) {
		t.Helper()
		s.eventually(t, "the lease", func(ctx context.Context) error {
			old, err := m.lease.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: 1})
			if err != nil {
				return err
			}
			r, err := m.kv.Range(ctx, &pb.RangeRequest{Key: []byte("leased")})
			if err == nil && (old.TTL > 0 != isKept || r.Kvs[0].Lease == 1 != isKept || r.Kvs[0].Lease == 0) {
				t.Errorf("the lease has the TTL %d, and the key is %v", old.TTL, r.Kvs)
			}
			return err
		})
	}
	file := filepath.Join(t.TempDir(), "before.db")
	mustRun(t, etcdctlProgram("3.7"), "--endpoints", s.members[0].endpoint, "snapshot", "save", file)
	swap := func(members ...*member) {
		for _, m := range members {
			s.restart(t, m, true, balsaServer()...)
		}
	}
	swap(s.members...)
	for _, m := range s.members {
		m.await(t, s.cluster)
	}
	revision, present, absent := s.fill(t, 5), s.members[:2], s.members[2]
	s.awaitKeys(t, present[1], 5, revision)
	s.running[absent].Kill()
	s.exitCode(t, absent)
	s.rollBack(t, nil, present...)
	s.awaitKeys(t, present[0], 5, revision+1)
	expectLease(present[0], true)

	swap(absent)
	revision = s.fill(t, 7)
	swap(present...)
	s.awaitKeys(t, present[1], 7, revision)

	s.rollBack(t, []string{"--from", file, "--bump-revision=2000000000"}, s.members...)
	s.awaitKeys(t, absent, 2, 1000)
	expectLease(absent, false)
}

// TestMigrateAfterMissedRollback: a Balsa member that has missed a manual rollback must not undo etcd's later writes.
func TestMigrateAfterMissedRollback(t *testing.T) {
	t.Parallel()
	s := newMigration(t, "3.7", 3, false)
	s.fill(t, 2)
	etcd, stale := s.members[:2], s.members[2]
	for _, m := range s.members[1:] {
		s.restart(t, m, false, balsaServer()...)
	}
	s.awaitKeys(t, stale, 2, 0)
	s.running[stale].Kill()
	s.exitCode(t, stale)
	s.running[etcd[1]].Kill()
	dir := s.running[etcd[1]].Dir
	noError(t, os.Rename(dir, dir+".balsa"))
	noError(t, os.Mkdir(dir, 0o700))
	noError(t, os.Rename(dir+".balsa/member.pre-balsa", dir+"/member"))
	s.restart(t, etcd[1], true, etcdOf(t, "3.7"))
	s.awaitKeys(t, etcd[0], 2, 0)
	revision := s.fill(t, 5)

	s.restart(t, stale, true, balsaServer()...)
	s.restart(t, etcd[0], false, balsaServer()...)
	s.awaitLog(t, etcd[0], "missed a rollback")
	s.restart(t, etcd[1], false, balsaServer()...)
	for _, m := range etcd {
		s.awaitKeys(t, m, 5, revision)
	}
}

// TestRollbackStalledMigration: the bootstrapping member is lost before a second member has its state.
func TestRollbackStalledMigration(t *testing.T) {
	t.Parallel()
	s := newMigration(t, "3.7", 3, false)
	revision := s.fill(t, 3)
	survivors, bootstrapper := s.members[:2], s.members[2]
	s.restart(t, bootstrapper, false, balsaServer()...)
	s.awaitLog(t, bootstrapper, "converted etcd's db")
	// The second member converts its directory, and then fails to start.
	flags := s.flags[survivors[1]]
	s.flags[survivors[1]] = append(slices.Clone(flags), "--audit-log=/dev/null/x")
	s.restart(t, survivors[1], false, balsaServer()...)
	s.exitCode(t, survivors[1])
	s.running[bootstrapper].Kill()
	s.exitCode(t, bootstrapper)
	s.flags[survivors[1]] = flags
	s.rollBack(t, nil, survivors...)
	s.awaitKeys(t, survivors[1], 3, revision)
}

// TestDoctorDuringMigration: the last etcd member is not taken for a partition or a rolling upgrade.
func TestDoctorDuringMigration(t *testing.T) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) {
		s := newMigration(t, "3.7", 3, false)
		s.fill(t, 2)
		s.migrateWithDoctor(t, "is incomplete")
	})
	t.Run("secure", func(t *testing.T) {
		s := newStacked(t, "3.7")
		must := func(_ any, err error) { t.Helper(); noError(t, err) }
		admin := s.client(t, "", s.members[0])
		must(admin.UserAdd(t.Context(), "root", "root"))
		must(admin.UserGrantRole(t.Context(), "root", "root"))
		must(admin.AuthEnable(t.Context()))
		s.migrateWithDoctor(t, "may be incomplete",
			"--cacert", s.ca, "--cert", s.cert, "--key", s.key, "--user", "root:root")
	})
}

func (s *migration) migrateWithDoctor(t *testing.T, incomplete string, flags ...string) {
	var endpoints []string
	for _, m := range s.members {
		endpoints = append(endpoints, m.endpoint)
	}
	args := append([]string{"doctor", "--endpoints", strings.Join(endpoints, ","),
		"--ignore", "slow-disk,slow-network,process-pauses,frequent-elections,certificate"}, flags...)
	awaitDoctor := func(want string) {
		s.until(t, want, func() bool {
			out, _ := exec.Command(balsaServer()[0], args...).CombinedOutput()
			t.Logf("%s", out)
			return strings.Contains(string(out), want)
		})
	}
	for _, m := range s.members[1:] {
		s.restart(t, m, false, balsaServer()...)
	}
	awaitDoctor("1. CRITICAL [migration] The migration " + incomplete)
	s.restart(t, s.members[0], false, balsaServer()...)
	awaitDoctor("The cluster is healthy")
}
