package e2e

import (
	"context"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/clitest"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/snapshot"
	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// TestSnapshot backs up a cluster of three under load, and restores clusters of one and of three. One of these three
// starts with an empty data directory: it is rejected, and then joins.
func TestSnapshot(t *testing.T) {
	proctest.Require(t)
	c := startCluster(t)
	l := startLoad(c, 8)
	l.awaitMore(t, 500)
	l.mu.Lock()
	want := maps.Clone(l.acked)
	l.mu.Unlock()
	file := filepath.Join(t.TempDir(), "saved.db")
	if got := try(t, "", "snapshot", "save", file, "--endpoints", c.processes[1].Client); got.code != cli.ExitOK ||
		!strings.HasPrefix(got.out, "Snapshot saved at "+file+"\n") {
		t.Fatalf("save: %+v", got)
	}
	l.awaitMore(t, 200)
	l.stop()
	l.wait.Wait()
	st := statusOf(t, file)
	for _, conn := range c.conns {
		if h := hashKV(t, conn, st.Revision); h.Hash != st.HashKV {
			t.Errorf("a member has HashKV %d at revision %d, and the file %d", h.Hash, st.Revision, st.HashKV)
		}
	}

	one := newTestCluster(t)
	p := one.make()
	p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
	one.restore(p, file, "--bump-revision", "0")
	one.start(p)
	p.awaitReady(t)
	if h := hashKV(t, one.conns[0], st.Revision); h.Hash != st.HashKV {
		t.Errorf("the cluster of one has HashKV %d, and the file %d", h.Hash, st.HashKV)
	}
	expectKeys(t, one.conns[0], want)

	three := newTestCluster(t)
	all := []*process{three.make(), three.make(), three.make()}
	for i, p := range all {
		p.Args = append(p.Args, "--initial-advertise-peer-urls", p.Peer)
		founding := append(p.Args[:len(p.Args):len(p.Args)], "--initial-cluster", three.initialCluster())
		if i == 2 {
			got := try(t, "", founding...)
			if got.code != cli.ExitInput || !strings.Contains(got.err,
				"to add this server to that cluster, use --join") {
				t.Errorf("a first member without the backup: %+v", got)
			}
			p.Args = append(p.Args, "--join", "http://"+all[0].Client)
			three.start(p)
			continue
		}
		p.Args = founding
		three.restore(p, file)
		three.start(p)
		if i == 1 {
			all[0].awaitReady(t)
		}
	}
	three.awaitReady(t)
	for _, conn := range three.conns {
		expectKeys(t, conn, want)
	}
	if h := hashKV(t, three.conns[2], 0); h.Header.Revision <= st.Revision+revclock.Margin ||
		h.CompactRevision != h.Header.Revision {
		t.Errorf("the cluster of three starts at %+v, and the file had revision %d", h, st.Revision)
	}
	got := try(t, "", "members", "--endpoints", three.endpoints(), "-w", "simple")
	if strings.Count(got.out, ", started, ") != 3 {
		t.Errorf("members: %+v", got)
	}
}

// restore creates a server's data directory, with the flags that the server will start with.
func (n *testCluster) restore(p *process, from string, more ...string) {
	n.t.Helper()
	got := try(n.t, "", append(append([]string{"snapshot", "restore", from}, more...), p.Args[1:]...)...)
	if got.code != cli.ExitOK || !strings.Contains(got.out, "restored and verified") {
		n.t.Fatalf("restore %s: %+v", p.Name, got)
	}
}

func statusOf(t *testing.T, path string) (st snapshot.Status) {
	t.Helper()
	got := try(t, "", "snapshot", "status", path, "-w", "json")
	if err := json.Unmarshal([]byte(got.out), &st); err != nil {
		t.Fatalf("status: %v: %+v", err, got)
	}
	return st
}

func hashKV(t *testing.T, conn *grpc.ClientConn, revision int64) *pb.HashKVResponse {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
	defer cancel()
	h, err := pb.NewMaintenanceClient(conn).HashKV(ctx, &pb.HashKVRequest{Revision: revision})
	if err != nil {
		t.Fatal(err)
	}
	return h
}

func expectKeys(t *testing.T, conn *grpc.ClientConn, want map[string]string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clitest.Timeout)
	defer cancel()
	r, err := pb.NewKVClient(conn).Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}},
		grpc.MaxCallRecvMsgSize(1<<30))
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]string{}
	for _, kv := range r.Kvs {
		got[string(kv.Key)] = string(kv.Value)
	}
	for key, value := range want {
		if got[key] != value {
			t.Fatalf("%s was acknowledged before the snapshot, and is %q", key, got[key])
		}
	}
}

// TestSnapshotRestoreRejects: an invalid restore is rejected with advice, and creates nothing.
func TestSnapshotRestoreRejects(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	used, junk := filepath.Join(dir, "used"), filepath.Join(dir, "junk")
	if err := os.WriteFile(junk, make([]byte, 1024), 0o600); err != nil {
		t.Fatal(err)
	}
	noError(t, os.WriteFile(junk+".empty", nil, 0o600))
	noError(t, os.WriteFile(junk+".gz", []byte("\x1f\x8b\x08"), 0o600))
	d := startDev(t, filepath.Join(dir, "dev"), 1, nil, "--nodes", "1")
	file := filepath.Join(dir, "saved.db")
	if got := try(t, "", "snapshot", "save", file, "--endpoints", d.endpoints()); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	if got := try(t, "", "snapshot", "restore", file, "--data-dir", used, "--bump-revision", "1e9",
		"--mark-compacted"); got.code != cli.ExitOK {
		t.Fatalf("%+v", got)
	}
	for _, test := range []struct {
		args string
		code int
		want string
	}{
		{file + " --data-dir " + used, cli.ExitInput, "choose a new directory with --data-dir"},
		{file + " --data-dir " + dir, cli.ExitInput, "choose a new directory with --data-dir"},
		{file + " --bump-revision -5", cli.ExitInput, "--bump-revision"},
		{file + " --bump-revision 0 --mark-compacted", cli.ExitInput, "omit --mark-compacted"},
		{file + " --mark-compacted=false", cli.ExitInput, "omit --mark-compacted"},
		{file + " --name x --initial-cluster y=http://127.0.0.1:2380", cli.ExitInput,
			"--initial-cluster does not name this member"},
		{file + " --join http://127.0.0.1:2379 --initial-advertise-peer-urls http://127.0.0.1:2380", cli.ExitInput,
			"gets its data from the cluster"},
		{junk, cli.ExitFailure, "not an etcd database"},
		{junk + ".empty --skip-hash-check", cli.ExitFailure, "the file is empty"},
		{junk + ".gz", cli.ExitFailure, "gzip format: unpack it"},
		{filepath.Join(dir, "none"), cli.ExitFailure, "no such file"},
		{dir, cli.ExitFailure, "not a Balsa or etcd data directory"},
		{filepath.Join(dir, "dev", "n1"), cli.ExitFailure, "its server is running"},
		{"", cli.ExitInput, "usage: balsa snapshot restore"},
	} {
		target := filepath.Join(t.TempDir(), "target")
		args := append([]string{"snapshot", "restore"}, strings.Fields(test.args)...)
		if !strings.Contains(test.args, "--data-dir") {
			args = append(args, "--data-dir", target)
		}
		got := try(t, "", args...)
		if got.code != test.code || !strings.Contains(got.err, test.want) || strings.Count(got.err, "\n") != 1 {
			t.Errorf("%s: code %d, %s; want %d and %q", test.args, got.code, got.err, test.code, test.want)
		}
		if _, err := os.Stat(target); err == nil {
			t.Errorf("%s: a data directory was created", test.args)
		}
	}
}
