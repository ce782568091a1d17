package conformance

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/pages"
)

// TestOldEtcdClients checks the workaround in docs/embed/deploy.md: a module that imports Balsa and etcd's client
// 3.5 or 3.6 compiles with the page's replace directive, and fails as the page describes without it.
func TestOldEtcdClients(t *testing.T) {
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	blocks, err := pages.Read(root)
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range []string{"v3.5.", "v3.6."} {
		t.Run(strings.TrimSuffix(release, "."), func(t *testing.T) {
			directive, version := replaceDirective(t, blocks, release)
			goMod := fmt.Sprintf(embedderGoMod, version, root)
			if out, err := compileEmbedder(t, goMod+directive); err != nil {
				t.Errorf("with %q: %v\n%s", directive, err, out)
			}
			if out, err := compileEmbedder(t, goMod); err == nil || !strings.Contains(out, "RangeStream") {
				t.Errorf("without the directive: got error %v, want one about RangeStream\n%s", err, out)
			}
		})
	}
}

const embedderGoMod = `module example.com/embedder

go 1.26.0

require (
	github.com/balsa-raft/balsa v0.0.0
	go.etcd.io/etcd/client/v3 %s
)

replace github.com/balsa-raft/balsa => %q

`

// embedderSource is not a main package: linking is not cached, and would take most of the test's time.
const embedderSource = `package embedder

import (
	_ "github.com/balsa-raft/balsa"
	_ "go.etcd.io/etcd/client/v3"
)
`

// replaceDirective returns the page's directive for an etcd release, and the version that it pins.
func replaceDirective(t *testing.T, blocks []pages.Block, release string) (directive, version string) {
	t.Helper()
	const page = "docs/embed/deploy.md"
	for _, b := range blocks {
		if at := strings.LastIndex(b.Text, release); b.Page == page && at >= 0 {
			return b.Text, strings.TrimSpace(b.Text[at:])
		}
	}
	t.Fatalf("%s has no replace directive for %sx", page, release)
	return "", ""
}

// compileEmbedder compiles embedderSource in a new module, and returns the go command's output.
func compileEmbedder(t *testing.T, goMod string) (string, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"go.mod": goMod, "embedder.go": embedderSource} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	// Unlike "go mod tidy", -mod=mod does not download what the dependencies' own tests import.
	cmd := exec.CommandContext(t.Context(), "go", "build", "-mod=mod", ".")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "GOWORK=off")
	out, err := cmd.CombinedOutput()
	return string(out), err
}
