package guest

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/checkout"
	"github.com/balsa-raft/balsa/internal/dev/released"
)

const repository = "../../.."

// image returns the directory with the guest's kernel and root.img. An edit in testdata causes a new build.
func image(t *testing.T) string {
	files, err := filepath.Glob("testdata/*")
	check(t, err)
	hash := sha256.New()
	for _, name := range files {
		text, err := os.ReadFile(name)
		check(t, err)
		hash.Write(text)
	}
	key := fmt.Sprintf("guest-%x", hash.Sum(nil)[:8])
	return released.Cached(t, key, "image", func(dir string) {
		runOnHost(t, "bash", "testdata/build-image", dir)
	})
}

// currentPackage returns the path of the deb under test.
var currentPackage = sync.OnceValues(func() (string, error) {
	if prebuilt := os.Getenv("GUEST_PACKAGE"); prebuilt != "" {
		return prebuilt, nil
	}
	return buildPackage(repository)
})

// latestPackage returns the path of the latest release's deb, which the release's own scripts build.
func latestPackage(t *testing.T) string {
	release := released.Latest(t)
	return released.Cached(t, release.Name+"-"+release.Commit, "balsa-server.deb", func(path string) {
		clone := t.TempDir()
		runOnHost(t, "git", "clone", "--shared", "--no-tags", "--no-checkout", repository, clone)
		runOnHost(t, "git", "-C", clone, "checkout", release.Commit)
		runOnHost(t, "git", "-C", clone, "tag", "--no-sign", "v"+release.Name)
		deb, err := buildPackage(clone)
		check(t, err)
		runOnHost(t, "cp", deb, path)
	})
}

func buildPackage(source string) (string, error) {
	if _, err := checkout.Output(source, "bash", "release/build", "linux/amd64"); err != nil {
		return "", err
	}
	debs, _ := filepath.Glob(filepath.Join(source, "dist", "*.deb")) // the pattern is valid
	if len(debs) != 1 {
		return "", fmt.Errorf("release/build has built %q, want one deb", debs)
	}
	return debs[0], nil
}

func runOnHost(t *testing.T, program string, args ...string) {
	t.Helper()
	_, err := checkout.Output(".", program, args...)
	check(t, err)
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
