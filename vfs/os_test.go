package vfs_test

import (
	"path/filepath"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/vfstest"
	"github.com/balsa-raft/balsa/vfs"
)

func TestOS(t *testing.T) {
	vfstest.Test(t, func(t *testing.T) (vfs.FS, string) { return vfs.OS(), filepath.ToSlash(t.TempDir()) })
}

// TestOSWithNativeSeparators: users spell a directory as their system does.
func TestOSWithNativeSeparators(t *testing.T) {
	vfstest.Test(t, func(t *testing.T) (vfs.FS, string) { return vfs.OS(), t.TempDir() })
}

func TestOSSyncAllocatesNothing(t *testing.T) {
	f, err := vfs.OS().Create(filepath.ToSlash(t.TempDir()) + "/a")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	b := []byte("x")
	least := 1e9
	for range 10 { // retried: allocations of all goroutines count, including the runtime's and package testing's
		if least = min(least, testing.AllocsPerRun(3, func() { f.WriteAt(b, 0); f.Sync() })); least == 0 {
			return
		}
	}
	t.Errorf("%v allocations a write", least)
}
