package clients

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
)

func TestClientsNode(t *testing.T) {
	onBoth(t, func(t *testing.T, c *proctest.Cluster) {
		c.AddInitial(t, "m0", "m1", "m2")
		c.Start(t)
		c.AwaitReady(t)
		node(t, "program.js", c.Endpoints()...)
	})
}

func TestClientsNodeWithExpiredToken(t *testing.T) {
	withShortTokens(t, func(t *testing.T, address, pki string) { node(t, "expired.js", address, pki) })
}

func TestClientsNodeHTTP2(t *testing.T) {
	onBoth(t, func(t *testing.T, c *proctest.Cluster) {
		pki := testcerts.NewPKI(t, "server", "client")
		node(t, "http2.js", "https://"+startOne(t, c, pki).Client, pki.Dir)
	})
}

// node runs a program. It checks the last line, because Node.js exits with 0 if a promise is never settled.
func node(t *testing.T, program string, args ...string) {
	t.Helper()
	command := []string{"env", "NODE_PATH=" + installNode(t), "node", filepath.Join("node", program)}
	if out := run(t, append(command, args...)...); !strings.HasSuffix(out, "all have ended\n") {
		t.Errorf("%s did not finish:\n%s", program, out)
	}
}

var installing sync.Mutex

// installNode returns the directory with the packages in the lock file, next to etcd's binaries. An existing
// installation is reused.
func installNode(t *testing.T) string {
	t.Helper()
	installing.Lock()
	defer installing.Unlock()
	lock, err := os.ReadFile("node/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	target := cached(t, fmt.Sprintf("node-%.6x", sha256.Sum256(lock)))
	packages := filepath.Join(target, "node_modules")
	if _, err := os.Stat(packages); err == nil {
		return packages
	}
	require(t, "npm", "npm", "--version")
	dir, err := os.MkdirTemp(filepath.Dir(target), "node-")
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	for _, name := range []string{"package.json", "package-lock.json"} {
		text, err := os.ReadFile(filepath.Join("node", name))
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	install := exec.Command("npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
	install.Dir = dir
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("npm ci: %v\n%s", err, out)
	}
	// The rename is atomic, so an interrupted installation leaves no partial one behind.
	if err := os.Rename(dir, target); err != nil {
		t.Fatal(err)
	}
	return packages
}
