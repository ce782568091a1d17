package e2e

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/long"
	"github.com/balsa-raft/balsa/internal/released"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestJoinFromCheckpoint: members join a cluster whose log is compacted, under load. One with a disk store gets the
// leader's files, also if it is killed meanwhile. One with a memory store, and one of 0.2.0, get a full snapshot. All
// end up with the same keys, leases and users.
func TestJoinFromCheckpoint(t *testing.T) {
	long.Test(t)
	n := newTestCluster(t, 4)
	first := n.bootstrap()
	n.do("user", "add", "reader", "--no-password")
	lease, err := pb.NewLeaseClient(n.c.conn(0)).LeaseGrant(t.Context(), &pb.LeaseGrantRequest{TTL: 3600})
	if err != nil {
		t.Fatal(err)
	}
	value, random := make([]byte, 1<<20), rand.NewChaCha8([32]byte{})
	for i := range 64 {
		random.Read(value)
		put := &pb.PutRequest{Key: fmt.Append(nil, "large/", i), Value: value, Lease: lease.ID}
		if _, err := pb.NewKVClient(n.c.conn(0)).Put(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}
	l := startLoad(n.c, 2)
	defer l.wait.Wait()
	defer l.stop()

	disk := n.make("--join", first.client)
	n.start(disk)
	await(t, "a checkpoint", func() bool { return sendsSnapshot(first) })
	disk.kill()
	disk.start(t)
	n.awaitVoters(2)
	n.start(n.make("--join", first.client, "--store", "memory"))
	n.awaitVoters(3)
	for _, r := range released.All(t) {
		if r.Name == "0.2.0" {
			old := n.make("--join", first.client)
			old.binary = r.Build(t, "./cmd/balsa")
			n.start(old)
			n.awaitVoters(4)
		}
	}
	l.stop()
	l.wait.Wait()
	n.c.verify(t, l.acked)
	n.c.awaitSameHash(t)

	var logs string
	for _, p := range n.c.processes {
		logs += p.log.String()
		got := try(t, "", "user", "list", "--endpoints", p.client)
		leases, err := pb.NewLeaseClient(dialProcess(t, p)).LeaseLeases(t.Context(), &pb.LeaseLeasesRequest{})
		if err != nil || len(leases.Leases) != 1 || !strings.Contains(got.out, "reader") {
			t.Errorf("%s has the users %q and the leases %v: %v", p.name, got.out, leases, err)
		}
	}
	files, full := strings.Count(logs, `"checkpoint":true`), strings.Count(logs, `"checkpoint":false`)
	if files == 0 || full < 2 {
		t.Errorf("%d checkpoints and %d full snapshots were sent:\n%s", files, full, logs)
	}
	if left, _ := filepath.Glob(filepath.Join(n.dataDir(disk), "snapshots", "ckpt-*")); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}
