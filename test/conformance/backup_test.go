package conformance

import (
	"bytes"
	"context"
	"fmt"
	"math/rand/v2"
	"os/exec"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// histories is the number of random histories tested in each direction.
const histories = 6

// TestFromEtcd reads the data directory of an etcd that was killed under load. The result must match that etcd after a
// restart, and so must a snapshot of it.
func TestFromEtcd(t *testing.T) {
	fromLog := 0
	for seed := range uint64(histories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			name, servers := fmt.Sprint("from-", seed), newServers(t, etcdServer("--snapshot-count=300")...)
			servers.AddInitial(t, name)
			c := startAndConnect(t, name, servers)
			c.members[0].write(t, seed, 1500, c.processes[0].Kill)

			read, info, err := backup.Read(servers.Members[0].Dir, backup.Options{})
			if err != nil {
				t.Fatal(err)
			}
			say("%s: revision %d, compacted at %d, %d versions of %d keys, %d leases, %d entries from the log alone",
				name, info.Revision, info.Compacted, info.Versions, info.Keys, info.Leases, info.Entries)
			fromLog += info.Entries
			c = startAndConnect(t, name, servers)
			defer c.processes[0].Kill()
			c.members[0].compare(t, read)

			file := filepath.Join(t.TempDir(), "snapshot")
			if _, err := backup.Save(t.Context(), c.members[0].conn, file, nil); err != nil {
				t.Fatal(err)
			}
			read, _, err = backup.Read(file, backup.Options{})
			if err != nil {
				t.Fatal(err)
			}
			c.members[0].compare(t, read)
		})
	}
	if fromLog == 0 {
		t.Error("nothing was in a log alone")
	}
}

// TestToEtcd saves a snapshot of Balsa with etcdctl, under load, and starts an etcd from it.
func TestToEtcd(t *testing.T) {
	for seed := range uint64(histories) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			name := fmt.Sprint("to-", seed)
			c := startSingle(t, name+"-balsa", balsaServer()...)
			defer c.processes[0].Kill()
			file := filepath.Join(t.TempDir(), name+".db")
			c.members[0].write(t, seed, 1500, func() {
				mustRun(t, etcdctlProgram("3.7"), "--endpoints="+c.endpoints(), "snapshot", "save", file)
			})
			read, _, err := backup.Read(file, backup.Options{})
			if err != nil {
				t.Fatal(err)
			}
			mustRun(t, filepath.Join(programs, "etcdutl-3.7"), "snapshot", "status", file)
			servers := newServers(t, etcdServer()...)
			restored := servers.AddInitial(t, name)[0]
			restoreByEtcdutl(t, restored, file, restored.Dir)
			e := startAndConnect(t, name, servers)
			defer e.processes[0].Kill()
			e.members[0].compare(t, read)
		})
	}
}

// restoreByEtcdutl restores a snapshot for a member, into dir.
func restoreByEtcdutl(t *testing.T, m *proctest.Member, file, dir string, flags ...string) {
	t.Helper()
	args := []string{"snapshot", "restore", file, "--data-dir", dir, "--name", m.Name,
		"--initial-cluster", m.Flag("--initial-cluster"), "--initial-advertise-peer-urls", m.Peer}
	mustRun(t, filepath.Join(programs, "etcdutl-3.7"), append(args, flags...)...)
}

func mustRun(t *testing.T, program string, args ...string) {
	t.Helper()
	if out, err := exec.Command(program, args...).CombinedOutput(); err != nil {
		t.Fatalf("%s %v: %v\n%s", filepath.Base(program), args, err, out)
	}
}

// write sends random requests from several clients. After the given number of responses it calls during, while the
// clients continue.
func (m *member) write(t *testing.T, seed uint64, responses int64, during func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*waitTimeout)
	defer cancel()
	var responded atomic.Int64
	var clients sync.WaitGroup
	enough := make(chan struct{})
	for i := range uint64(4) {
		g := &generator{Rand: rand.New(rand.NewPCG(seed, i)), leases: true}
		clients.Go(func() {
			for ctx.Err() == nil {
				request := g.request()
				if g.oneIn(8) {
					request = pick[proto.Message](g, &pb.LeaseGrantRequest{ID: g.lease(), TTL: 600},
						&pb.LeaseGrantRequest{ID: g.lease(), TTL: 600},
						&pb.LeaseRevokeRequest{ID: g.lease()})
				}
				m.try(ctx, request)
				g.calls++
				if responded.Add(1) == responses {
					close(enough)
				}
			}
		})
	}
	select {
	case <-enough:
	case <-ctx.Done():
		t.Errorf("%s has responded to %d requests", m.name, responded.Load())
	}
	during()
	cancel()
	clients.Wait()
}

// try sends a request that may fail.
func (m *member) try(ctx context.Context, request proto.Message) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	switch r := request.(type) {
	case *pb.PutRequest:
		_, _ = m.kv.Put(ctx, r)
	case *pb.DeleteRangeRequest:
		_, _ = m.kv.DeleteRange(ctx, r)
	case *pb.TxnRequest:
		_, _ = m.kv.Txn(ctx, r)
	case *pb.CompactionRequest:
		_, _ = m.kv.Compact(ctx, r)
	case *pb.LeaseGrantRequest:
		_, _ = m.lease.LeaseGrant(ctx, r)
	case *pb.LeaseRevokeRequest:
		_, _ = m.lease.LeaseRevoke(ctx, r)
	}
}

// compare compares the member with a store: the revision, the history and the leases.
func (m *member) compare(t *testing.T, s *kv.Store) {
	t.Helper()
	got, err := m.maintenance.HashKV(t.Context(), &pb.HashKVRequest{})
	if err != nil {
		t.Fatal(err)
	}
	want, err := s.HashKV(0)
	if err != nil {
		t.Fatal(err)
	}
	if got.Hash != want.Hash || got.HashRevision != want.HashRevision || got.CompactRevision != want.CompactRevision {
		t.Errorf("%s has hash %d at revision %d, compacted at %d; the copy %+v",
			m.name, got.Hash, got.HashRevision, got.CompactRevision, want)
	}
	all, err := m.lease.LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})
	if err != nil {
		t.Fatal(err)
	}
	if copied := s.LeasesAfter(0, 99); len(copied) != len(all.Leases) {
		t.Errorf("%s has %d leases, the copy %d", m.name, len(all.Leases), len(copied))
	}
	for _, l := range all.Leases {
		at, err := m.lease.LeaseTimeToLive(t.Context(), &pb.LeaseTimeToLiveRequest{ID: l.ID, Keys: true})
		if err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(at.Keys, bytes.Compare)
		if copied, ok := s.Lease(l.ID); !ok || copied.TTL != at.GrantedTTL ||
			!slices.EqualFunc(at.Keys, s.LeaseKeys(l.ID), bytes.Equal) {
			t.Errorf("%s has lease %v with keys %q, the copy %+v with %q",
				m.name, at, at.Keys, copied, s.LeaseKeys(l.ID))
		}
	}
}
