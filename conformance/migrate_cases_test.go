package conformance

import (
	"context"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// fill writes keys with 64 KiB of incompressible data each, and returns the last revision.
func (s *swapping) fill(t testing.TB, keys int) (revision int64) {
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

// keeps checks that every member reports the same identity and history after swap as before.
func (s *swapping) keeps(t *testing.T, revision int64, swap func()) {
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
			s := newSwapping(t, "3.7", size, false)
			s.keeps(t, s.fill(t, 150), func() {
				for _, p := range s.processes {
					p.kill()
				}
				for _, m := range s.members {
					s.restart(t, m, true, balsaServer()...)
				}
				for range 10 {
					time.Sleep(mathrand.N(400 * time.Millisecond))
					m := s.members[mathrand.N(size)]
					s.running[m].check(t)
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
			s := newSwapping(t, "3.7", size, false)
			revision := s.fill(t, 10)
			file := filepath.Join(t.TempDir(), "etcd.db")
			mustRun(t, etcdctlProgram("3.7"), "--endpoints", s.members[0].endpoint, "snapshot", "save", file)
			for _, m := range s.members {
				s.running[m].kill()
				args := []string{"snapshot", "restore", file, "--bump-revision=1000", "--mark-compacted"}
				for _, f := range s.flags[m] {
					name, value, _ := strings.Cut(f, "=")
					if name == "--data-dir" {
						os.RemoveAll(value)
					}
					if slices.Contains([]string{"--name", "--data-dir", "--initial-cluster",
						"--initial-advertise-peer-urls"}, name) {
						args = append(args, f)
					}
				}
				mustRun(t, filepath.Join(programs, "etcdutl-3.7"), args...)
			}
			for _, m := range s.members {
				s.restart(t, m, true, balsaServer()...)
			}
			for _, m := range s.members {
				m.await(t, s.cluster)
				r, err := m.kv.Range(t.Context(), &pb.RangeRequest{Key: []byte("key"), RangeEnd: []byte("kez")})
				if err != nil || len(r.Kvs) != 10 || r.Header.Revision != revision+1000 {
					t.Errorf("got %d keys at revision %d (%v), want 10 at %d", len(r.GetKvs()),
						r.GetHeader().GetRevision(), err, revision+1000)
				}
			}
		})
	}
}

// BenchmarkMigratePause measures the time from the exit of the deciding etcd member to the next acknowledged write. Run
// it with -benchtime 1x.
func BenchmarkMigratePause(b *testing.B) {
	for _, c := range []struct{ members, megabytes int }{{1, 100}, {3, 100}, {1, 500}, {3, 500}} {
		b.Run(fmt.Sprintf("%d-members-%d-MB", c.members, c.megabytes), func(b *testing.B) {
			s := newSwapping(b, "3.7", c.members, false)
			s.fill(b, c.megabytes*1e6>>16)
			deciding := s.members[c.members-1]
			if c.members > 1 {
				s.restart(b, s.members[1], true, balsaServer()...)
				time.Sleep(time.Duration(1+c.megabytes/20) * time.Second) // what "balsa migrate check" advises
			}
			s.running[deciding].kill()
			began := time.Now()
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
			b.ReportMetric(time.Since(began).Seconds(), "pause-s")
			b.ReportMetric(0, "ns/op")
		})
	}
}
