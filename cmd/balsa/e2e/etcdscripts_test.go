package e2e

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// TestEntrypointLogLines: Bitnami's entrypoint starts a member, and reads its log until a line says whether it is still
// a member.
func TestEntrypointLogLines(t *testing.T) {
	long.Test(t)
	t.Parallel()
	const member = "established TCP streaming connection with remote peer"
	n := startCluster(t)
	p := n.processes[2]
	p.AwaitLog(t, member)
	p.Kill()
	await(t, "the removal", func() bool {
		got := try(t, "", "members", "remove", p.Name, "--endpoints", n.processes[0].Client)
		return got.code == cli.ExitOK ||
			strings.Count(try(t, "", "members", "-w", "simple", "--endpoints", n.endpoints()).out, "\n") == 2
	})
	code, log := p.end(t), p.Log.String()
	if code != cli.ExitRemoved || strings.Contains(log, member) || strings.Count(log, `"level":"fatal"`) != 1 ||
		!strings.Contains(log, "the member has been permanently removed from the cluster") {
		t.Errorf("a removed member exits with %d:\n%s", code, log)
	}
}

// TestPeerTLSByMemberUpdate: as in etcd, members that have certificates change to https:// one after the other, and
// none is cut off in between.
func TestPeerTLSByMemberUpdate(t *testing.T) {
	long.Test(t)
	t.Parallel()
	pki := testcerts.NewPKI(t, "peer")
	c := startCluster(t)
	for _, p := range c.processes {
		p.Kill()
		p.Args = append(p.Args, "--peer-cert-file", pki.Path("peer.crt"), "--peer-key-file", pki.Path("peer.key"),
			"--peer-trusted-ca-file", pki.Path("ca.crt"))
		p.start(t)
		p.awaitReady(t)
	}
	for i, p := range c.processes {
		status, err := pb.NewMaintenanceClient(c.conn(i)).Status(t.Context(), &pb.StatusRequest{})
		if err != nil || strings.Contains(fmt.Sprint(status.Errors), "unsafe") {
			t.Fatalf("%s: %v, %v", p.Name, status, err)
		}
		secure := "https" + strings.TrimPrefix(p.Peer, "http")
		await(t, "the member update", func() bool {
			return try(t, "", "members", "update", p.Name, secure, "--endpoints", p.Client).code == cli.ExitOK
		})
		if got := try(t, "", "members", "-w", "simple", "--endpoints", p.Client); !strings.Contains(got.out, secure) {
			t.Errorf("after the update of %s: %+v", p.Name, got)
		}
		p.Kill()
		p.Args = append(p.Args, "--listen-peer-urls", secure, "--initial-advertise-peer-urls", secure)
		p.start(t)
		p.awaitReady(t)
		for _, at := range c.processes {
			await(t, "a write at "+at.Name, func() bool {
				return try(t, "", "put", "k", "v", "--endpoints", at.Client).code == cli.ExitOK
			})
		}
		if r, err := http.Get(p.Peer + "/members"); err == nil {
			body, _ := io.ReadAll(r.Body)
			r.Body.Close()
			t.Errorf("%s still serves plaintext: %s", p.Name, body)
		}
	}
}

// TestAutoTLSIsKept: clients name the generated certificate in the data directory, as with etcd.
func TestAutoTLSIsKept(t *testing.T) {
	long.Test(t)
	t.Parallel()
	n := newTestCluster(t)
	p := n.make("--auto-tls", "--peer-auto-tls")
	client, peer := "https://"+p.Client, "https"+strings.TrimPrefix(p.Peer, "http")
	p.Args = append(p.Args, "--listen-client-urls", client, "--listen-peer-urls", peer,
		"--initial-advertise-peer-urls", peer)
	n.start(p)
	p.awaitReady(t)
	copied := filepath.Join(t.TempDir(), "fixtures")
	if err := os.CopyFS(copied, os.DirFS(filepath.Join(p.Dir, "fixtures"))); err != nil {
		t.Fatal(err)
	}
	p.Kill()
	p.start(t)
	p.awaitReady(t)
	got := try(t, "", "put", "k", "v", "--endpoints", client, "--cacert", filepath.Join(copied, "client", "cert.pem"))
	if _, err := os.Stat(filepath.Join(copied, "peer", "key.pem")); err != nil || got.code != cli.ExitOK {
		t.Errorf("%v, %+v", err, got)
	}
}
