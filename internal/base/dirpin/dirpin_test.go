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

// TestVolumeWithAnotherLayout: only a directory that leaves no used one in its place counts as deleted.
func TestVolumeWithAnotherLayout(t *testing.T) {
	for _, test := range []struct {
		locked, exchanged, found string
		isDeleted                bool
	}{
		{"data/member/lock", "data", "data/member/lock", false},
		{"data/member/lock", "data", "data/lock", false},
		{"data/lock", "data", "data/member/lock", false},
		{"data/member/lock", "data", "data/lost+found/file", true},
		{"data/member/lock", "data/member", "data/lock", true},
	} {
		t.Chdir(t.TempDir())
		create := func(name string) error {
			return errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, nil, 0o600))
		}
		err := create(test.locked)
		lock := Lock(test.locked, io.NopCloser(nil))
		if err := errors.Join(err, os.Rename(test.exchanged, "hidden"), create(test.found)); err != nil {
			t.Fatal(err)
		}
		if err := lock.Verify(); err == nil || errors.Is(err, os.ErrNotExist) != test.isDeleted {
			t.Errorf("%+v: %v", test, err)
		}
		lock.Close()
	}
}
