package e2e

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/devcluster"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/certdir"
)

// TestCertsInit: all certificates come from one CA, also in later runs. Only the owner can read the keys, and existing
// files are kept.
func TestCertsInit(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "new")
	path := func(name string) string { return filepath.Join(dir, name) }
	run := func(code int, args ...string) string {
		t.Helper()
		got := try(t, "", append([]string{"certs", "init", "--dir", dir}, args...)...)
		if got.code != code {
			t.Fatalf("%v: %+v", args, got)
		}
		return got.out + got.err
	}
	run(cli.ExitOK, "n1=10.0.0.1,n1.example", "n2")
	first, err := certs.Read(path("n1.crt"))
	if err != nil || len(first) != 1 || !slices.Contains(first[0].DNSNames, "n1.example") ||
		first[0].VerifyHostname("10.0.0.1") != nil || first[0].VerifyHostname("localhost") != nil {
		t.Fatalf("%+v, %v", first, err)
	}
	if text := run(cli.ExitInput, "n3", "n1"); !strings.Contains(text,
		"n1.crt already exists: replace it with --overwrite") {
		t.Errorf("%s", text)
	}
	if certdir.Exists(path("n3.crt")) {
		t.Error("half of the certificates were made")
	}
	run(cli.ExitOK, "n3", "--clients", "alice")
	run(cli.ExitOK, "n1", "--overwrite")
	pool := x509.NewCertPool()
	ca, err := os.ReadFile(path("ca.crt"))
	if err != nil || !pool.AppendCertsFromPEM(ca) {
		t.Fatal(err)
	}
	for _, name := range []string{"n1", "n2", "n3", "client", "alice"} {
		all, err := certs.Read(path(name + ".crt"))
		if err != nil {
			t.Fatal(err)
		}
		uses := []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
		if _, err := all[0].Verify(x509.VerifyOptions{Roots: pool, KeyUsages: uses}); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if info, err := os.Stat(path(name + ".key")); err != nil || info.Mode().Perm() != 0o600 {
			t.Errorf("%s.key: %v %v", name, info.Mode(), err)
		}
		if _, err := certs.Load(certs.Config{Cert: path(name + ".crt"), Key: path(name + ".key")}); err != nil {
			t.Error(err)
		}
	}
	if again, _ := certs.Read(path("n1.crt")); again[0].Equal(first[0]) {
		t.Error("--overwrite replaced nothing")
	}
	for _, wrong := range []string{"http://x:1", "../x", "ca", "x=a:1", "x=a b", ""} {
		run(cli.ExitInput, wrong)
	}
	run(cli.ExitInput, "x", "x")
	run(cli.ExitInput, "x", "--days", "0")
}

// TestCerts: the output of "balsa certs".
func TestCerts(t *testing.T) {
	p := testcerts.NewPKI(t, "a")
	old, err := p.CA.Issue(certs.Request{CommonName: "old", Valid: -time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "certs", p.Dir); got.code != cli.ExitOK || !strings.Contains(got.out, "localhost, 127.0.0.1") {
		t.Errorf("%+v", got)
	}
	link := filepath.Join(t.TempDir(), "certs[1]") // as a pattern it would not match itself
	if err := os.Symlink(p.Dir, link); err != nil {
		t.Fatal(err)
	}
	if got := try(t, "", "certs", link); got.code != cli.ExitOK {
		t.Errorf("%+v", got)
	}
	p.Write("old.crt", old.Cert)
	if got := try(t, "", "certs", p.Dir); got.code != cli.ExitFailure || !strings.Contains(got.err,
		"of old has expired") ||
		!strings.Contains(got.out, "localhost, 127.0.0.1") {
		t.Errorf("%+v", got)
	}
	for _, wrong := range []string{t.TempDir(), p.Path("none")} {
		if got := try(t, "", "certs", wrong); got.code != cli.ExitInput || !strings.Contains(got.err,
			"balsa certs init") {
			t.Errorf("%+v", got)
		}
	}
}

// TestClientTLS: a command connects to a TLS server with any form of the settings, or reports what is missing.
func TestClientTLS(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "data")
	d := startDev(t, dir, 1, nil, "--nodes", "1", "--tls")
	endpoint := d.endpoints()
	path := func(name string) string { return filepath.Join(dir, devcluster.CertsDir, name) }
	all := []string{"--cacert", path("ca.crt"), "--cert", path("client.crt"), "--key", path("client.key")}
	for _, test := range []struct {
		args, env []string
		fail      string
	}{
		{args: append([]string{"--endpoints", "https://" + endpoint}, all...)},
		{args: append([]string{"--endpoints", endpoint}, all...)},
		{args: []string{"--endpoints", endpoint}, env: (&devcluster.Cluster{Dir: dir}).Environment()},
		{args: append([]string{"--endpoints", endpoint, "--insecure-skip-tls-verify"}, all[2:]...)},
		{args: []string{"--endpoints", endpoint}, fail: "the server requires TLS: use https://"},
		{args: []string{"--endpoints", "https://" + endpoint}, fail: "signed by unknown authority (for TLS, --cacert"},
		{args: append([]string{"--endpoints", endpoint}, all[:2]...), fail: "the server requires a client certificate"},
		{args: append([]string{"--endpoints", endpoint}, all[:4]...), fail: "--cert and --key must be set together"},
	} {
		got := tryWith(t, test.env, "", append([]string{"status"}, test.args...)...)
		if (got.code == cli.ExitOK) != (test.fail == "") || !strings.Contains(got.err, test.fail) {
			t.Errorf("%v: %+v, want %q", test.args, got, test.fail)
		}
	}
}
