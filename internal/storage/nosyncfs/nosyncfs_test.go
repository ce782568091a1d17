package nosyncfs

import (
	"path/filepath"
	"testing"
)

// The calls would fail if they reached the operating system.
func TestNothingIsSynced(t *testing.T) {
	files, dir := OS(), filepath.Join(t.TempDir(), "a", "b")
	if err := files.SyncDir(dir); err != nil {
		t.Error(err)
	}
	if err := files.MkdirAll(dir); err != nil {
		t.Fatal(err)
	}
	name := filepath.Join(dir, "file")
	if _, err := files.Open(name); err == nil {
		t.Error("a missing file was opened")
	}
	created, err := files.Create(name)
	if err != nil {
		t.Fatal(err)
	}
	created.Close()
	opened, err := files.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	opened.Close()
	if created.Sync() != nil || opened.Sync() != nil {
		t.Error("a file was synced")
	}
}
