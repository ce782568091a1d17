package dirpin

import (
	"errors"
	"io"
	"os"
	"path/filepath"
	"testing"
)

func TestExchangedDirectory(t *testing.T) {
	dir := t.TempDir()
	lock, file := Lock(filepath.Join(dir, "lock"), io.NopCloser(nil)), filepath.Join(dir, "identity")
	if err := errors.Join(lock.Verify(), Check(file)); err != nil {
		t.Errorf("before the exchange: %v", err)
	}
	if err := errors.Join(os.Rename(dir, dir+".old"), os.Mkdir(dir, 0o700)); err != nil {
		t.Fatal(err)
	}
	if lock.Verify() == nil || Check(file) == nil {
		t.Error("another directory at the same path was accepted")
	}
	if err := errors.Join(lock.Close(), Check(file)); err != nil {
		t.Errorf("after the lock was released: %v", err)
	}
}
