package released

import (
	"crypto/sha256"
	_ "embed"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/vfs"
)

//go:embed member/main.go
var memberSource []byte

// buildKey hashes everything that a program of the release depends on. The commit includes go.mod and go.sum.
func (r Release) buildKey(t testing.TB, pkg string) string {
	t.Helper()
	toolchain, err := exec.Command("go", "env", "GOVERSION", "GOOS", "GOARCH", "GOFLAGS", "GOEXPERIMENT",
		"CGO_ENABLED").Output()
	if err != nil {
		t.Fatalf("compute the cache key of %s: %v", pkg, err)
	}
	hash := sha256.New()
	fmt.Fprintf(hash, "%s %s %s", r.Commit, pkg, toolchain)
	if pkg == Member {
		hash.Write(memberSource)
	}
	return fmt.Sprintf("%x", hash.Sum(nil)[:12])
}

// Cached returns the path of a file in the user's cache directory. If it is missing, exactly one of the concurrent
// callers, across processes, calls create with a path to write it to.
func Cached(t testing.TB, key, name string, create func(path string)) string {
	t.Helper()
	dir, err := cacheDir(key)
	if err != nil { // a home directory may be missing or read-only
		dir = t.TempDir()
	}
	path := filepath.Join(dir, name)
	if exists(path) {
		return path
	}
	lock, err := lockDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if exists(path) {
		return path
	}
	partial := path + ".new"
	os.RemoveAll(partial) // go build may treat the output of an interrupted build as up to date
	create(partial)
	if err := os.Rename(partial, path); err != nil {
		t.Fatal(err)
	}
	return path
}

// cacheDir creates a directory in the user's cache directory, and returns its path.
func cacheDir(key string) (string, error) {
	root, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, "balsa", "released", key)
	return dir, os.MkdirAll(dir, 0o755)
}

// lockDir locks a directory against other processes, and waits while one of them has locked it.
func lockDir(dir string) (io.Closer, error) {
	for {
		lock, err := vfs.OS().Lock(filepath.Join(dir, "lock"))
		if !errors.Is(err, vfs.ErrLocked) {
			return lock, err
		}
		time.Sleep(50 * time.Millisecond)
	}
}

func exists(path string) bool {
	_, err := os.Stat(path)
	return err == nil
}
