package e2e

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/certs"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/certdir"
)

// certsDir is a directory of "balsa certs init".
type certsDir struct {
	t   *testing.T
	dir string
}

func (d certsDir) path(name string) string { return filepath.Join(d.dir, name) }

func (d certsDir) init(code int, want string, args ...string) {
	d.t.Helper()
	got := try(d.t, "", append([]string{"certs", "init", "--dir", d.dir}, args...)...)
	if got.code != code || !strings.Contains(got.out+got.err, want) {
		d.t.Fatalf("%v: want %q: %+v", args, want, got)
	}
}

func (d certsDir) read(name string) []byte {
	b, err := os.ReadFile(d.path(name))
	noError(d.t, err)
	return b
}

func TestCertsRenewal(t *testing.T) {
	d := certsDir{t, t.TempDir()}
	d.init(cli.ExitOK, "", "n1=10.0.0.1,n1.example", "--clients", "alice", "--days", "2")
	ca := d.read("ca.crt")
	for _, args := range [][]string{{"n1", "--clients", "alice"}, {}} {
		n1, _ := certs.Read(d.path("n1.crt"))
		alice, _ := certs.Read(d.path("alice.crt"))
		d.init(cli.ExitOK, "expire in 365 days", append(args, "--overwrite")...)
		for _, old := range append(n1, alice...) {
			renewed, err := certs.Read(d.path(old.Subject.CommonName + ".crt"))
			noError(t, err)
			c := renewed[0]
			isSame := slices.Equal(c.DNSNames, old.DNSNames) && len(c.IPAddresses) == len(old.IPAddresses) &&
				slices.Equal(c.ExtKeyUsage, old.ExtKeyUsage) && c.Subject.String() == old.Subject.String()
			if !isSame || c.Equal(old) || time.Until(c.NotAfter) < 364*certdir.Day {
				t.Errorf("%v: %s is now %+v", args, old.Subject, c)
			}
		}
	}
	files, _ := os.ReadDir(d.dir)
	got := try(t, "", "certs", d.dir)
	if got.code != cli.ExitOK || len(files) != 6 || !bytes.Equal(ca, d.read("ca.crt")) {
		t.Errorf("%v: %+v", files, got)
	}

	stranger := testcerts.NewPKI(t, "stranger")
	noError(t, os.Rename(stranger.Path("stranger.crt"), d.path("stranger.crt")))
	d.init(cli.ExitOK, "has signed stranger", "--overwrite")
	if certdir.Exists(d.path("stranger.key")) {
		t.Error("another CA's certificate was renewed")
	}
}

func TestCertsInitCreatesNothingUnrequested(t *testing.T) {
	d := certsDir{t, filepath.Join(t.TempDir(), "certs")}
	for _, args := range [][]string{{}, {"n1"}, {"n1=10.0.0.1", "--clients", "alice"}} {
		d.init(cli.ExitInput, "nothing to renew in", append(args, "--overwrite")...)
	}
	if certdir.Exists(d.dir) {
		t.Error("a renewal has created the directory")
	}
	d.init(cli.ExitOK, "", "n1", "--clients", "alice")
	d.init(cli.ExitOK, "", "n4=127.0.0.1")
	if certdir.Exists(d.path("client.crt")) {
		t.Error("a new member came with a client certificate")
	}

	// A member's host has certificates, but should not have the CA's key.
	noError(t, errors.Join(os.Remove(d.path("ca.crt")), os.Remove(d.path("ca.key"))))
	d.init(cli.ExitInput, "ca.key is missing", "n5")
}

// TestFailedRenewalChangesNothing tries a file that cannot be written, a missing CA key, and a CA that expires soon.
func TestFailedRenewalChangesNothing(t *testing.T) {
	d := certsDir{t, t.TempDir()}
	ca, err := certs.NewCA("short", 10*certdir.Day)
	noError(t, err)
	noError(t, os.WriteFile(d.path("ca.crt"), ca.Cert, 0o600))
	noError(t, os.WriteFile(d.path("ca.key"), ca.Key, 0o600))
	d.init(cli.ExitOK, "", "n1", "n2", "--days", "2")
	key := d.read("n1.key")

	noError(t, os.MkdirAll(d.path("n2.crt.new/obstacle"), 0o700))
	d.init(cli.ExitFailure, "no certificate was changed", "--overwrite")
	noError(t, os.RemoveAll(d.path("n2.crt.new")))

	noError(t, os.Rename(d.path("ca.key"), d.path("away")))
	d.init(cli.ExitInput, "ca.key is missing", "--overwrite")
	noError(t, os.Rename(d.path("away"), d.path("ca.key")))
	if !bytes.Equal(key, d.read("n1.key")) || certdir.Exists(d.path("n1.key.new")) {
		t.Error("a failed renewal has changed files")
	}

	d.init(cli.ExitOK, "expire in 10 days", "--overwrite")
	d.init(cli.ExitInput, "no certificate can outlast it", "--overwrite")
}
