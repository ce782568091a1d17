package e2e

import (
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/dev/released"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// manyKeys is more than a memory store with 96 MiB can delete at once.
const manyKeys = 80_000

func (c *testCluster) putMany() {
	for i := 0; i < manyKeys; {
		var txn pb.TxnRequest
		for ; len(txn.Success) < 125; i++ {
			put := &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: fmt.Append(nil, "many/", i)}}
			txn.Success = append(txn.Success, &pb.RequestOp{Request: put})
		}
		_, err := pb.NewKVClient(c.conn(0)).Txn(c.t.Context(), &txn)
		noError(c.t, err)
	}
}

func (c *testCluster) deleteMany(p *process) outcome {
	return try(c.t, "", "del", "--prefix", "many/", "--endpoints", p.Client)
}

// expectLargeDelete ignores the response, which may time out on a busy host.
func (c *testCluster) expectLargeDelete(p *process) {
	c.t.Logf("%+v", c.deleteMany(p))
	await(c.t, "the large delete", func() bool {
		count := &pb.RangeRequest{Key: []byte("many/"), RangeEnd: []byte("many0"), CountOnly: true}
		r, err := pb.NewKVClient(c.conn(0)).Range(c.t.Context(), count)
		return err == nil && r.Count == 0
	})
}

// TestUpgradeFromMemoryStore: a cluster with the memory store gets a rolling upgrade under load. It keeps its limits
// while the last member is down and the others restart, and loses them once that member is upgraded.
func TestUpgradeFromMemoryStore(t *testing.T) {
	long.Test(t)
	const quotaGauge, quota = "etcd_server_quota_backend_bytes", 64 << 20
	old, today := released.BuildLatest(t, "./cmd/balsa"), binary(t)
	u := &upgrade{t: t, c: startClusterOf(t, old, "--store", "memory", "--memory", "96MiB")}
	a, b, c := u.c.processes[0], u.c.processes[1], u.c.processes[2]
	u.c.putMany()
	u.load = startLoad(u.c, 2)
	defer u.load.wait.Wait()
	defer u.load.stop()
	expectLimits := func(p *process) {
		t.Helper()
		await(t, "the quota, less the overhead of the keys in memory", func() bool {
			return p.gauge(quotaGauge) < quota-manyKeys*150
		})
		if got := u.c.deleteMany(p); !strings.Contains(got.err, "run 0.8 with --store memory") {
			t.Fatalf("a large delete at %s: %+v", p.Name, got)
		}
	}

	u.change(a, syscall.SIGTERM, today)
	if n := strings.Count(a.Log.String(), "--store memory has no effect"); n != 1 {
		t.Errorf("%d warnings about --store:\n%s", n, a.Log)
	}
	expectLimits(a)
	b.Args = append(b.Args, "--store", "disk", "--memory", "1GiB") // its limits must come from its peers
	u.change(b, syscall.SIGKILL, today)
	expectLimits(b)

	for _, p := range u.c.processes {
		p.Kill()
		// The limits must now come from the facts. And 96 MiB leave none for the reads after the large delete.
		p.Args = append(p.Args, "--memory", "1GiB")
	}
	a.start(t)
	b.start(t)
	for _, p := range []*process{a, b} {
		p.awaitReady(t)
		expectLimits(p)
	}

	c.Binary = today
	c.start(t)
	c.awaitReady(t)
	for _, p := range u.c.processes {
		await(t, "the end of the limits", func() bool { return p.gauge(quotaGauge) > quota })
	}
	u.load.awaitMore(t, 100)
	u.load.stop()
	u.load.wait.Wait()
	u.c.expectLargeDelete(b)
	u.c.verify(t, u.load.acked)
}

// TestUpgradeOnDiskHasNoMemoryLimits: neither a member of the latest release nor a silent one starts the limits.
func TestUpgradeOnDiskHasNoMemoryLimits(t *testing.T) {
	long.Test(t)
	c := startClusterOf(t, released.BuildLatest(t, "./cmd/balsa"))
	c.processes[2].Kill()
	p := c.processes[0]
	p.Kill()
	p.Binary = binary(t)
	p.start(t)
	p.awaitReady(t)
	c.putMany()
	c.expectLargeDelete(p)
	if strings.Contains(p.Log.String(), "memory store") {
		t.Errorf("%s:\n%s", p.Name, p.Log)
	}
}

// TestUpgradeWithMemorySnapshots: a member is killed during its conversion. It then exchanges snapshots with members
// that have the memory store.
func TestUpgradeWithMemorySnapshots(t *testing.T) {
	long.Test(t)
	old := released.BuildLatest(t, "./cmd/balsa")
	n := newTestClusterIn(t, t.TempDir(), old)
	converted := n.make("--store", "memory")
	converted.Args = append(converted.Args, "--initial-advertise-peer-urls", converted.Peer)
	n.start(converted)
	converted.awaitReady(t)
	n.putLarge(70, 0)
	await(t, "a snapshot", func() bool { return converted.gauge("balsa_snapshot_bytes") > 0 })
	want := hashKV(t, n.conn(0), 0)

	converted.Kill()
	converted.Binary = binary(t)
	converted.start(t)
	converted.AwaitLog(t, "building the store")
	await(t, "the first table", func() bool {
		tables, _ := filepath.Glob(filepath.Join(converted.Dir, "member/store/*/*.sst"))
		return len(tables) > 0
	})
	converted.Kill()
	converted.start(t)
	converted.awaitReady(t)
	n.reconnect(t, converted)
	if got := hashKV(t, n.conn(0), 0); got.Hash != want.Hash || got.HashRevision != want.HashRevision {
		t.Fatalf("the conversion has changed %v to %v", want, got)
	}

	inMemory := n.make("--join", converted.Client, "--store", "memory")
	n.start(inMemory)
	n.awaitVoters(2)
	converted.AwaitLog(t, `"checkpoint":false`)
	n.do("move-leader", inMemory.Name)
	onDisk := n.make("--join", inMemory.Client)
	onDisk.Binary = converted.Binary
	n.start(onDisk)
	n.awaitVoters(3)
	inMemory.AwaitLog(t, `"checkpoint":false`)
	onDisk.AwaitLog(t, "keeping the limits of the memory store")
	n.awaitSameHash(t)
}
