package conformance

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"testing"
)

// TestNode runs the programs in node/program.js, which use the etcd3 package, against etcd and Balsa.
func TestNode(t *testing.T) {
	needs(t, leaseMethods...)
	if _, err := exec.LookPath("npm"); err != nil {
		t.Skip("npm is not installed")
	}
	packages := installNode(t)
	var both sync.WaitGroup
	for _, c := range []*cluster{etcd(t), balsa(t)} {
		c.members[0].mustSend(t, everything)
		both.Go(func() {
			ctx, cancel := context.WithTimeout(t.Context(), 5*waitTimeout)
			defer cancel()
			program := exec.CommandContext(ctx, "node",
				append([]string{filepath.Join("node", "program.js")}, strings.Split(c.endpoints(), ",")...)...)
			program.Env = append(os.Environ(), "NODE_PATH="+packages)
			out, err := program.CombinedOutput()
			if err != nil || !strings.HasSuffix(string(out), "all have ended\n") {
				t.Errorf("at %s: %v\n%s", c.name, err, out)
				return
			}
			say("node at %s: %s", c.name, strings.ReplaceAll(strings.TrimSpace(string(out)), "\n", "; "))
		})
	}
	both.Wait()
}

// installNode returns the directory with the packages in the lock file, next to etcd's binaries. An existing
// installation is reused.
func installNode(t *testing.T) string {
	t.Helper()
	lock, err := os.ReadFile("node/package-lock.json")
	if err != nil {
		t.Fatal(err)
	}
	target := filepath.Join(programs, fmt.Sprintf("node-%.6x", sha256.Sum256(lock)))
	packages := filepath.Join(target, "node_modules")
	if _, err := os.Stat(packages); err == nil {
		return packages
	}
	dir, err := os.MkdirTemp(programs, "node-")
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
