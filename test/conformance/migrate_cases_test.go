package conformance

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// fill writes keys with 64 KiB of incompressible data each, and returns the last revision.
func (s *migration) fill(t testing.TB, keys int) (revision int64) {
	value := make([]byte, 64<<10)
	for i := range keys {
		rand.Read(value)
		r, err := s.members[0].kv.Put(t.Context(), &pb.PutRequest{Key: fmt.Append(nil, "key", i), Value: value})
		if err != nil {
			t.Fatal(err)
		}
		revision = r.Header.Revision
	}
	return revision
}

// checkPreserved checks that every member reports the same identity and history after swap as before.
func (s *migration) checkPreserved(t *testing.T, revision int64, swap func()) {
	var kept []string
	for _, m := range s.members {
		before, _ := s.identity(t, m, revision)
		kept = append(kept, before)
	}
	swap()
	for i, m := range s.members {
		if got, _ := s.identity(t, m, revision); got != kept[i] {
			t.Errorf("got %s\nwant %s", got, kept[i])
		}
	}
}

// TestMigrateInterrupted kills all etcd members at once, and then kills Balsa at random moments of the migration.
func TestMigrateInterrupted(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			s := newMigration(t, "3.7", size, false)
			s.checkPreserved(t, s.fill(t, 150), func() {
				for _, p := range s.processes {
					p.Kill()
				}
				for _, m := range s.members {
					s.restart(t, m, true, balsaServer()...)
				}
				for range 10 {
					time.Sleep(mathrand.N(400 * time.Millisecond))
					m := s.members[mathrand.N(size)]
					s.running[m].RequireRunning(t)
					s.restart(t, m, true, balsaServer()...)
				}
			})
		})
	}
}

// TestMigrateRestored starts Balsa on directories that etcdutl has restored, and that etcd has never opened.
func TestMigrateRestored(t *testing.T) {
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			t.Parallel()
			s := newMigration(t, "3.7", size, false)
			revision := s.fill(t, 10)
			file := filepath.Join(t.TempDir(), "etcd.db")
			mustRun(t, etcdctlProgram("3.7"), "--endpoints", s.members[0].endpoint, "snapshot", "save", file)
			for _, m := range s.members {
				p := s.running[m]
				p.Kill()
				noError(t, os.RemoveAll(p.Dir))
				restoreByEtcdutl(t, p, file, p.Dir, "--bump-revision=1000", "--mark-compacted")
			}
			for _, m := range s.members {
				s.restart(t, m, true, balsaServer()...)
			}
			for _, m := range s.members {
				m.await(t, s.cluster)
				checkNewHistory(t, m, 10, revision+1000)
			}
		})
	}
}

// checkNewHistory checks that a member has the keys of fill, and has compacted far beyond an old revision.
func checkNewHistory(t *testing.T, m *member, keys int, old int64) {
	t.Helper()
	all := &pb.RangeRequest{Key: []byte("key"), RangeEnd: []byte("kez")}
	if r, err := m.kv.Range(t.Context(), all); err != nil || len(r.Kvs) != keys {
		t.Errorf("got %d keys (%v), want %d", len(r.GetKvs()), err, keys)
	}
	all.Revision = old + 1_000_000_000
	if _, err := m.kv.Range(t.Context(), all); rpctypes.Error(err) != rpctypes.ErrCompacted {
		t.Errorf("a read at revision %d: %v", all.Revision, err)
	}
}

// checkKeys checks that a member has the keys of fill, and nothing newer than its last revision.
func (s *migration) checkKeys(t *testing.T, m *member, keys int, revision int64) {
	t.Helper()
	s.eventually(t, "the keys at "+m.name, func(ctx context.Context) error {
		all := &pb.RangeRequest{Key: []byte("key"), RangeEnd: []byte("kez"), CountOnly: true, Serializable: true}
		r, err := m.kv.Range(ctx, all)
		if err == nil && (r.Count != int64(keys) || r.Header.Revision != revision) {
			err = fmt.Errorf("got %d keys at revision %d, want %d at %d", r.Count, r.Header.Revision, keys, revision)
		}
		return err
	})
}

// TestMigratePurged lets a member wait until the most up-to-date log no longer has the entries that it is missing.
func TestMigratePurged(t *testing.T) {
	s := newMigration(t, "3.6", 3, false)
	waiting, deciding := s.members[1], s.members[2]
	s.restart(t, waiting, false, balsaServer()...)
	s.awaitLog(t, waiting, "converted etcd's db")
	const keys = 1200 // a WAL file of 64 MB, and then a Raft snapshot
	revision := s.fill(t, keys)
	s.running[deciding].Kill()
	files, _ := filepath.Glob(filepath.Join(s.running[deciding].Dir, "member", "wal", "*.wal"))
	if len(files) < 2 {
		t.Fatalf("etcd has the WAL files %v, want two", files)
	}
	noError(t, os.Remove(files[0]))
	s.restart(t, deciding, true, balsaServer()...)
	s.awaitLog(t, waiting, "failed to catch up")
	s.checkKeys(t, waiting, keys, revision)
	s.checkKeys(t, deciding, keys, revision)
}

// TestMigrateMembership removes a member while it waits, and adds a learner and a voter that does not start.
func TestMigrateMembership(t *testing.T) {
	s := newMigration(t, "3.7", 3, false, "--strict-reconfig-check=false")
	leader, follower, removed := s.members[0], s.members[1], s.members[2]
	admin := pb.NewClusterClient(leader.conn)
	id := removed.await(t, s.cluster).Header.MemberId
	s.restart(t, removed, false, balsaServer()...)
	s.awaitLog(t, removed, "converted etcd's db")
	s.eventually(t, "member remove", func(ctx context.Context) error {
		_, err := admin.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: id})
		return err
	})
	current := []*proctest.Member{s.running[leader], s.running[follower]}
	add := func(learner bool) *proctest.Member {
		p := s.newServer(t)
		_, err := admin.MemberAdd(t.Context(), &pb.MemberAddRequest{PeerURLs: []string{p.Peer}, IsLearner: learner})
		noError(t, err)
		current = append(current, p)
		setJoining(p, current...)
		return p
	}
	learner := s.add(t, add(true), etcdOf(t, "3.7"))
	s.awaitLog(t, learner, "ready to serve client requests")
	unstarted := add(false)
	revision := s.fill(t, 10)
	list := func() (members []string) {
		r, err := admin.MemberList(t.Context(), &pb.MemberListRequest{Linearizable: true})
		noError(t, err)
		for _, m := range r.Members {
			members = append(members, fmt.Sprint(m.ID, m.PeerURLs, m.Name, m.IsLearner))
		}
		return slices.Sorted(slices.Values(members))
	}
	want := list()

	// With the removed member or the learner, the follower would have a majority.
	s.restart(t, learner, false, balsaServer()...)
	s.restart(t, follower, false, balsaServer()...)
	s.awaitLog(t, follower, "converted etcd's db")
	s.awaitLog(t, follower, "waiting for a majority")
	s.restart(t, leader, true, balsaServer()...)
	if code := s.exitCode(t, removed); code != 20 {
		t.Errorf("the removed member exited with %d, want 20\n%s", code, s.running[removed].Log.Tail())
	}
	leader.await(t, s.cluster)
	if got := list(); !slices.Equal(got, want) {
		t.Errorf("got the members %v\nwant %v", got, want)
	}
	late := s.add(t, unstarted, balsaServer()...)
	for _, m := range []*member{learner, late} {
		conn, err := grpc.NewClient(m.endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()))
		noError(t, err)
		defer conn.Close()
		m.kv = pb.NewKVClient(conn)
		s.checkKeys(t, m, 10, revision)
	}
}

// TestMigrateWithUnknownMember completes the quorum with a member that was added while the first one waited. If its WAL
// is purged, that member is also the one that bootstraps the cluster.
func TestMigrateWithUnknownMember(t *testing.T) {
	for _, purged := range []bool{false, true} {
		t.Run(fmt.Sprint("purged=", purged), func(t *testing.T) {
			s := newMigration(t, "3.7", 3, false, "--strict-reconfig-check=false")
			leader, waiting, removed := s.members[0], s.members[1], s.members[2]
			admin, p := pb.NewClusterClient(leader.conn), s.newServer(t)
			id := removed.await(t, s.cluster).Header.MemberId
			s.restart(t, waiting, false, balsaServer()...)
			s.awaitLog(t, waiting, "converted etcd's db")
			// As a voter, it would cost the leader its quorum until it has started.
			r, err := admin.MemberAdd(t.Context(), &pb.MemberAddRequest{
				PeerURLs: []string{p.Peer}, IsLearner: true,
			})
			noError(t, err)
			s.awaitLog(t, removed, p.Peer) // or it could give the new member an outdated member list
			setJoining(p, s.servers.Members...)
			p.SetFlag("--snapshot-count", "100")
			added := s.add(t, p, etcdOf(t, "3.7"))
			s.awaitLog(t, added, "ready to serve client requests")
			s.eventually(t, "member promote", func(ctx context.Context) error {
				_, err := admin.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: r.Member.ID})
				return err
			})
			s.fill(t, 1) // etcd drops a membership change that follows another too closely
			_, err = admin.MemberRemove(t.Context(), &pb.MemberRemoveRequest{ID: id})
			noError(t, err)
			s.running[removed].Kill()
			s.exitCode(t, removed)
			keys := 10
			if purged {
				keys = 1200
			}
			revision := s.fill(t, keys)
			s.running[leader].Kill()
			s.exitCode(t, leader)
			if s.running[added].Kill(); purged {
				wal := filepath.Join(s.running[added].Dir, "member", "wal")
				noError(t, os.Remove(filepath.Join(wal, "0000000000000000-0000000000000000.wal")))
			}
			s.restart(t, added, true, balsaServer()...)
			s.checkKeys(t, waiting, keys, revision)
			waiting.await(t, s.cluster)
		})
	}
}

func TestMigrateForceNewCluster(t *testing.T) {
	s := newMigration(t, "3.5", 3, false)
	revision, m := s.fill(t, 10), s.members[0]
	for _, p := range s.processes {
		p.Kill()
	}
	s.processes = nil
	s.restart(t, m, true, append(balsaServer(), "--force-new-cluster")...)
	m.await(t, s.cluster)
	checkNewHistory(t, m, 10, revision)
	r, err := pb.NewClusterClient(m.conn).MemberList(t.Context(), &pb.MemberListRequest{})
	if err != nil || len(r.Members) != 1 {
		t.Errorf("got the members %v (%v), want one", r, err)
	}
}

// TestMigrateRollback migrates, checks that etcd starts only on the files that were kept, and migrates again.
func TestMigrateRollback(t *testing.T) {
	for version, walDir := range map[string]bool{"3.5": false, "3.7": true} {
		t.Run(version, func(t *testing.T) {
			t.Parallel()
			s := newMigration(t, version, 3, walDir)
			program, revision := etcdOf(t, version), s.fill(t, 10)
			restartAll := func(command ...string) {
				for _, m := range s.members {
					s.restart(t, m, true, command...)
				}
			}
			s.checkPreserved(t, revision, func() { restartAll(balsaServer()...) })
			s.checkPreserved(t, revision, func() {
				for _, m := range s.members {
					flags := s.flags[m]
					alone := "--initial-cluster=" + proctest.InitialCluster(s.running[m])
					for _, extra := range [][]string{{alone}, {alone, "--force-new-cluster"}} {
						s.flags[m] = slices.Concat(flags, extra)
						if s.restart(t, m, true, program); s.exitCode(t, m) == 0 {
							t.Fatalf("etcd has run on a converted directory\n%s", s.running[m].Log.Tail())
						}
					}
					s.flags[m] = flags
					dir := s.running[m].Dir
					noError(t, errors.Join(os.Rename(dir, dir+".balsa"), os.Mkdir(dir, 0o700),
						os.Rename(dir+".balsa/member.pre-balsa", dir+"/member")))
					if wal := s.running[m].Flag("--wal-dir"); wal != "" {
						noError(t, errors.Join(os.Rename(wal, wal+".balsa"),
							os.Rename(wal+".balsa/member.pre-balsa", wal)))
					}
				}
				restartAll(program)
			})
			s.checkPreserved(t, s.fill(t, 10), func() { restartAll(balsaServer()...) })
		})
	}
}

// BenchmarkMigratePause measures the time from the exit of the deciding etcd member to the next acknowledged write. The
// data is incompressible values of 1,000 bytes. Run it with -benchtime 1x.
func BenchmarkMigratePause(b *testing.B) {
	for _, c := range []struct{ members, megabytes int }{{1, 100}, {3, 100}, {1, 500}, {3, 500}} {
		b.Run(fmt.Sprintf("%d-members-%d-MB", c.members, c.megabytes), func(b *testing.B) {
			s := newMigration(b, "3.7", c.members, false)
			for i := range c.megabytes * 10 {
				txn := &pb.TxnRequest{}
				for range 100 {
					put := &pb.PutRequest{Key: fmt.Append(nil, "key", i, len(txn.Success)), Value: make([]byte, 1000)}
					rand.Read(put.Value)
					op := &pb.RequestOp_RequestPut{RequestPut: put}
					txn.Success = append(txn.Success, &pb.RequestOp{Request: op})
				}
				_, err := s.members[0].kv.Txn(b.Context(), txn)
				noError(b, err)
			}
			b.ReportMetric(float64(s.members[0].await(b, s.cluster).DbSizeInUse)/1e6, "db-MB")
			deciding := s.members[c.members-1]
			if c.members > 1 {
				s.restart(b, s.members[1], true, balsaServer()...)
				started := time.Now()
				s.awaitLog(b, s.members[1], "converted etcd's db")
				b.ReportMetric(time.Since(started).Seconds(), "prepare-s")
			}
			s.running[deciding].Kill()
			started := time.Now()
			s.restart(b, deciding, true, balsaServer()...)
			s.until(b, "a write", func() bool {
				return slices.ContainsFunc(s.members, func(m *member) bool {
					m.conn.ResetConnectBackoff()
					ctx, cancel := context.WithTimeout(b.Context(), 200*time.Millisecond)
					defer cancel()
					_, err := m.kv.Put(ctx, &pb.PutRequest{Key: registerKey})
					return err == nil
				})
			})
			b.ReportMetric(time.Since(started).Seconds(), "pause-s")
			b.ReportMetric(0, "ns/op")
			if testing.Verbose() {
				b.Log(s.running[deciding].Log.Tail())
			}
		})
	}
}
