//go:build darwin || dragonfly || freebsd || illumos || linux || netbsd || openbsd

package vfs

import (
	"path/filepath"
	"syscall"
	"testing"
)

// TestLockOfAProgramThatStartsOthers: a forked child shares its parent's descriptors until it calls exec. A lock that
// the parent releases meanwhile must be free.
func TestLockOfAProgramThatStartsOthers(t *testing.T) {
	name := filepath.Join(t.TempDir(), "lock")
	first, err := lockFile(name)
	if err != nil {
		t.Fatal(err)
	}
	child, err := syscall.Dup(int(first.(flock).Fd())) // the child's descriptor
	if err != nil {
		t.Fatal(err)
	}
	defer syscall.Close(child)
	if _, err := lockFile(name); err == nil {
		t.Error("two have the lock")
	}
	if err := first.Close(); err != nil {
		t.Fatal(err)
	}
	second, err := lockFile(name)
	if err != nil {
		t.Fatal(err)
	}
	second.Close()
}
