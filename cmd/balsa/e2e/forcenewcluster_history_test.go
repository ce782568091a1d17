package e2e

import (
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/revclock"
)

// oldHistory is what a client knows of a cluster before it is restored or forced.
type oldHistory struct{ lease, revision int64 }

// useCluster grants a lease, and attaches the key "held" to it.
func useCluster(t *testing.T, p *process, lease int64) oldHistory {
	t.Helper()
	conn := dialProcess(t, p)
	defer conn.Close()
	_, err := pb.NewLeaseClient(conn).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{ID: lease, TTL: 3600})
	if err != nil {
		t.Fatal(err)
	}
	put, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("held"), Lease: lease})
	if err != nil {
		t.Fatal(err)
	}
	return oldHistory{lease, put.Header.Revision}
}

// expectNew checks that the old revisions are gone, and that all calls agree on whether the lease is alive.
func (old oldHistory) expectNew(t *testing.T, p *process, keepsLease bool) {
	t.Helper()
	conn := dialProcess(t, p)
	defer conn.Close()
	ctx, keys, leases := t.Context(), pb.NewKVClient(conn), pb.NewLeaseClient(conn)
	held, err := keys.Range(ctx, &pb.RangeRequest{Key: []byte("held")})
	if err != nil || len(held.Kvs) != 1 {
		t.Fatalf("the key of the lease: %v, %v", held, err)
	}
	// An attempt that has served for 10 ms is 1,000 revisions behind the clock.
	if r := held.Header.Revision; r < old.revision+1000 || r >= revclock.Limit {
		t.Errorf("the revision is %d, after %d", r, old.revision)
	}
	_, err = keys.Range(ctx, &pb.RangeRequest{Key: []byte("held"), Revision: old.revision + 1})
	if rpctypes.Error(err) != rpctypes.ErrCompacted {
		t.Errorf("a read of an old revision: %v", err)
	}

	renewals, err := leases.LeaseKeepAlive(ctx)
	if err == nil {
		err = renewals.Send(&pb.LeaseKeepAliveRequest{ID: old.lease})
	}
	if err != nil {
		t.Fatal(err)
	}
	renewed, errRenew := renewals.Recv()
	left, errLeft := leases.LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: old.lease})
	listed, errList := leases.LeaseLeases(ctx, &pb.LeaseLeasesRequest{})
	if errRenew != nil || errLeft != nil || errList != nil {
		t.Fatal(errRenew, errLeft, errList)
	}
	_, errPut := keys.Put(ctx, &pb.PutRequest{Key: []byte("another"), Lease: old.lease})
	for call, isAlive := range map[string]bool{
		"a renewal":  renewed.TTL > 0,
		"TimeToLive": left.TTL > 0,
		"the list":   slices.ContainsFunc(listed.Leases, func(l *pb.LeaseStatus) bool { return l.ID == old.lease }),
		"a put":      rpctypes.Error(errPut) != rpctypes.ErrLeaseNotFound,
	} {
		if isAlive != keepsLease {
			t.Errorf("%s finds the lease: %v", call, isAlive)
		}
	}
}

// TestNewHistoryOfSoleMember: each way to go back to old data starts above all earlier attempts.
func TestNewHistoryOfSoleMember(t *testing.T) {
	long.Test(t)
	n := newTestCluster(t)
	p := n.bootstrap()
	file, copied := t.TempDir()+"/backup.db", t.TempDir()
	old := useCluster(t, p, 1)
	p.at(t, "snapshot", "save", file)
	p.Kill()
	if err := os.Rename(p.Dir, copied+"/original"); err != nil {
		t.Fatal(err)
	}
	for i, attempt := range []struct {
		flags      []string // of the restore; nil: force a copy of the directory
		keepsLease bool
	}{
		{[]string{}, false}, {[]string{"--bump-revision", "1000"}, false}, {[]string{"--keep-leases"}, true}, {},
	} {
		if attempt.flags != nil {
			n.restore(p, file, attempt.flags...)
			p.restart(t)
		} else {
			if err := os.CopyFS(p.Dir, os.DirFS(copied+"/original")); err != nil {
				t.Fatal(err)
			}
			p.restart(t, "--force-new-cluster")
		}
		old.expectNew(t, p, attempt.keepsLease)
		old.revision = useCluster(t, p, int64(i+2)).revision

		p.restart(t) // an ordinary start raises nothing
		if next := useCluster(t, p, 99).revision; next != old.revision+1 {
			t.Errorf("attempt %d: revision %d follows %d", i, next, old.revision)
		}
		p.Kill()
		if err := os.RemoveAll(p.Dir); err != nil {
			t.Fatal(err)
		}
	}
}

// TestForceOneOfTwo does what Pacemaker's agent does after each failure of one of two hosts. Nothing is lost, so the
// leases stay. While the other member runs, the flag has no effect.
func TestForceOneOfTwo(t *testing.T) {
	long.Test(t)
	if runtime.GOOS == "windows" {
		t.Skip("no directory is known to be the original")
	}
	n := newTestCluster(t)
	survivor := n.bootstrap()
	for lease := range int64(2) {
		other := n.make("--join", "http://"+survivor.Client)
		n.start(other)
		n.awaitVoters(2)
		if lease > 0 {
			survivor.restart(t, "--force-new-cluster")
			n.awaitVoters(2)
		}
		old := useCluster(t, survivor, lease+1)
		other.Kill()
		n.conns[1].Close()
		n.processes, n.conns = n.processes[:1:1], n.conns[:1:1]
		survivor.restart(t, "--force-new-cluster")
		old.expectNew(t, survivor, true)
	}
}

// TestForceCopyAfterAStart: the operator first tries the copy without the flag. That does not make it the original.
func TestForceCopyAfterAStart(t *testing.T) {
	long.Test(t)
	n := newTestCluster(t)
	p := n.bootstrap()
	other := n.make("--join", "http://"+p.Client)
	n.start(other)
	n.awaitVoters(2)
	old := useCluster(t, p, 1)
	other.Kill()
	p.Kill()
	moved := t.TempDir() + "/original"
	noError(t, os.Rename(p.Dir, moved))
	noError(t, os.CopyFS(p.Dir, os.DirFS(moved)))
	p.start(t)
	await(t, "the member to run", func() bool { return strings.Contains(p.answer("/metrics"), "balsa_level") })
	p.restart(t, "--force-new-cluster")
	old.expectNew(t, p, false)
}

// TestForceRemovedMember: its configuration has no address for it, and it lacks what came after its removal.
func TestForceRemovedMember(t *testing.T) {
	long.Test(t)
	n := newTestCluster(t)
	all := n.three()
	removed := all[2]
	old := useCluster(t, removed, 1)
	await(t, "the removal", func() bool {
		return try(t, "", "members", "remove", removed.Name, "--endpoints", all[0].Client).code == 0
	})
	removed.ExitCode()
	all[0].Kill()
	all[1].Kill()
	removed.restart(t, "--force-new-cluster")
	old.expectNew(t, removed, false)
	await(t, "the peer URL", func() bool { return strings.Contains(removed.at(t, "members", "list"), removed.Peer) })
}
