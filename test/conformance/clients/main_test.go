package clients

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

func TestMain(m *testing.M) {
	defer proctest.Cleanup()
	m.Run()
}

var buildEtcd = sync.OnceValues(func() ([]byte, error) {
	script := exec.Command("bash", "build.sh", "etcd-3.7", "etcdctl-3.7")
	script.Dir, script.Stderr = "..", os.Stderr
	return script.Output()
})

// cached returns a path in the directory with etcd's binaries.
func cached(t *testing.T, name string) string {
	t.Helper()
	dir, err := buildEtcd()
	if err != nil {
		t.Fatalf("build.sh: %v", err)
	}
	return filepath.Join(strings.TrimSpace(string(dir)), name)
}

// require skips the test if a command fails. With CLIENTS_REQUIRED, which CI sets, it fails the test.
func require(t *testing.T, packages string, command ...string) {
	t.Helper()
	stop := t.Skipf
	if os.Getenv("CLIENTS_REQUIRED") != "" {
		stop = t.Fatalf
	}
	if err := exec.Command(command[0], command[1:]...).Run(); err != nil {
		stop("%q: %v: install %s", command, err, packages)
	}
}

func run(t *testing.T, command ...string) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 3*proctest.Timeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, command[0], command[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", command, err, out)
	}
	return string(out)
}

// onBoth runs a test with a cluster of etcd and with one of Balsa. They have no members yet.
func onBoth(t *testing.T, test func(*testing.T, *proctest.Cluster)) {
	t.Parallel()
	for name, command := range map[string][]string{
		"etcd": {cached(t, "etcd-3.7"), "--unsafe-no-fsync"}, "balsa": {proctest.Balsa(t), "server"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, proctest.NewCluster(t, t.TempDir(), command...))
		})
	}
}

// startOne starts a single member. With pki it serves TLS, and requires client certificates.
func startOne(t *testing.T, c *proctest.Cluster, pki *testcerts.PKI, flags ...string) *proctest.Member {
	m := c.AddInitial(t, "m0")[0]
	m.Args = append(m.Args, flags...)
	if pki != nil {
		m.SetFlag("--listen-client-urls", "https://"+m.Client)
		m.SetFlag("--advertise-client-urls", "https://"+m.Client)
		m.Args = append(m.Args, "--cert-file", pki.Path("server.crt"), "--key-file", pki.Path("server.key"),
			"--trusted-ca-file", pki.Path("ca.crt"), "--client-cert-auth")
	}
	m.Start(t)
	m.AwaitReady(t)
	return m
}

// withShortTokens runs a test for each kind of token. Tokens last for 3 s, and root has the password "secret".
func withShortTokens(t *testing.T, test func(t *testing.T, address, pki string)) {
	t.Parallel()
	secret := filepath.Join(t.TempDir(), "secret")
	if err := os.WriteFile(secret, []byte("shared"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, flag := range map[string]string{
		"simple": "--auth-token-ttl=3", "jwt": "--auth-token=jwt,sign-method=HS256,ttl=3s,priv-key=" + secret,
	} {
		t.Run(name, func(t *testing.T) {
			onBoth(t, func(t *testing.T, c *proctest.Cluster) {
				pki := testcerts.NewPKI(t, "server", "client") // Python's gRPC sends a token only over TLS
				m := startOne(t, c, pki, flag, "--bcrypt-cost=4")
				etcdctl := []string{
					cached(t, "etcdctl-3.7"), "--endpoints", "https://" + m.Client, "--dial-timeout=1m",
					"--cacert", pki.Path("ca.crt"), "--cert", pki.Path("client.crt"), "--key", pki.Path("client.key"),
				}
				run(t, append(etcdctl, "user", "add", "root:secret")...)
				run(t, append(etcdctl, "auth", "enable")...)
				test(t, m.Client, pki.Dir)
			})
		})
	}
}
