package e2e

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// putLarge writes the given number of incompressible 1 MiB values.
func (n *testCluster) putLarge(keys int, lease int64) {
	n.t.Helper()
	value, random := make([]byte, 1<<20), rand.NewChaCha8([32]byte{})
	for i := range keys {
		random.Read(value)
		put := &pb.PutRequest{Key: fmt.Append(nil, "large/", i), Value: value, Lease: lease}
		_, err := pb.NewKVClient(n.conn(0)).Put(n.t.Context(), put)
		noError(n.t, err)
	}
}

// TestJoinFromCheckpoint: members join a cluster whose log is compacted, under load. They get the leader's files,
// also if one is killed meanwhile. All end up with the same keys, leases and users.
func TestJoinFromCheckpoint(t *testing.T) {
	long.Test(t)
	n := newTestCluster(t)
	first := n.bootstrap()
	n.do("user", "add", "reader", "--no-password")
	lease, err := pb.NewLeaseClient(n.conn(0)).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 3600})
	if err != nil {
		t.Fatal(err)
	}
	n.putLarge(64, lease.ID)
	l := startLoad(n, 2)
	defer l.wait.Wait()
	defer l.stop()

	disk := n.make("--join", first.Client)
	n.start(disk)
	await(t, "a checkpoint", func() bool { return sendsSnapshot(first) })
	disk.Kill()
	disk.start(t)
	n.awaitVoters(2)
	n.start(n.make("--join", first.Client))
	n.awaitVoters(3)
	l.stop()
	l.wait.Wait()
	n.verify(t, l.acked)
	n.awaitSameHash(t)

	var logs string
	for _, p := range n.processes {
		logs += p.Log.String()
		got := try(t, "", "user", "list", "--endpoints", p.Client)
		leases, err := pb.NewLeaseClient(dialProcess(t, p)).LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})
		if err != nil || len(leases.Leases) != 1 || !strings.Contains(got.out, "reader") {
			t.Errorf("%s has the users %q and the leases %v: %v", p.Name, got.out, leases, err)
		}
	}
	files, full := strings.Count(logs, `"checkpoint":true`), strings.Count(logs, `"checkpoint":false`)
	if files < 2 || full > 0 {
		t.Errorf("%d checkpoints and %d full snapshots were sent:\n%s", files, full, logs)
	}
	if left, _ := filepath.Glob(filepath.Join(disk.Dir, "member/snapshots", "ckpt-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

// TestRecoverFromReceivedCheckpoint: the only survivor has received the leader's files, and has stopped before it
// restored them. Both "snapshot restore" and --force-new-cluster recover all keys from its data directory.
func TestRecoverFromReceivedCheckpoint(t *testing.T) {
	long.Test(t)
	const keys = 64
	n := newTestCluster(t)
	first := n.bootstrap()
	n.putLarge(keys, 0)

	survivor := n.make()
	own := survivor.Args
	successor := filepath.Join(survivor.Dir, "member/store", "store-2")
	noError(t, os.MkdirAll(filepath.Dir(successor), 0o700))
	noError(t, os.Symlink("missing", successor)) // the restore cannot create its directory
	survivor.Args = append(own, "--join", first.Client)
	code := survivor.end(t)
	if files, _ := filepath.Glob(filepath.Join(survivor.Dir, "member/snapshots", "ckpt-*")); len(files) == 0 {
		t.Fatalf("it exited with %d, and has no checkpoint:\n%s", code, survivor.Log)
	}
	first.Kill()
	noError(t, os.Remove(successor))

	restored := n.make()
	got := try(t, "", "snapshot", "restore", survivor.Dir, "--data-dir", restored.Dir,
		"--name", restored.Name, "--initial-advertise-peer-urls", restored.Peer,
		"--initial-cluster", restored.Name+"="+restored.Peer)
	if got.code != cli.ExitOK {
		t.Fatalf("snapshot restore: %d %s", got.code, got.err)
	}
	survivor.Args = append(own, "--force-new-cluster")
	for _, p := range []*process{restored, survivor} {
		n.start(p)
		p.awaitReady(t)
		if got := strings.Count(p.at(t, "get", "large/", "--prefix", "--keys-only"), "large/"); got != keys {
			t.Errorf("%s has %d keys, want %d", p.Name, got, keys)
		}
	}
}
