package datadir

import (
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/readfaults"
	"github.com/balsa-raft/balsa/internal/storage/nosyncfs"
)

// TestOwnParts: what it returns is moved or deleted.
func TestOwnParts(t *testing.T) {
	for _, test := range []struct {
		entry, files string // no files: the entry is a file itself
		isLink       bool
		want         string
	}{
		{TimelineName, "", false, "."},
		{TimelineName, "notes", false, ""},
		{StoreDir, "", false, ""},
		{StoreDir, "store-1", false, "."},
		{StoreDir, "store-1 lost+found", false, "."},
		{StoreDir, "store-1", true, "store-1"},
		{StoreDir, "owner state.db", false, "."},
		{StoreDir, "owner store-1 notes", false, "owner store-1"},
		{SnapshotsDir, "owner monday.db", false, ""},
		{WALDir, "wal-1", false, "wal-1"},
		{EvidenceDir, "segment", true, "."},
	} {
		dir := t.TempDir()
		entry, target := path.Join(dir, test.entry), path.Join(dir, test.entry)
		if test.isLink {
			target = path.Join(dir, "disk")
			if err := os.Symlink(target, entry); err != nil || !isSymlink(entry) {
				continue // Windows may not allow it, and Wine creates none
			}
		}
		put(t, target, "", strings.Split(test.files, " ")...)
		if got, err := ownParts(nosyncfs.OS(), entry); err != nil || strings.Join(got, " ") != test.want {
			t.Errorf("%+v: got %q, %v", test, got, err)
		}
	}
}

func isSymlink(name string) bool {
	info, err := os.Lstat(name)
	return err == nil && info.Mode()&os.ModeSymlink != 0
}

// TestFailureToMoveOwnIsReported: the caller would install a new member among the files that are left.
func TestFailureToMoveOwnIsReported(t *testing.T) {
	for _, file := range []string{TimelineName, "wal/wal-1", "store/store-1"} {
		dir := t.TempDir()
		put(t, dir, "old", file)
		name, _, _ := strings.Cut(file, "/")
		entry, moved, frozen := path.Join(dir, name), path.Join(dir, "moved"), crashFS{nosyncfs.OS(), new(0)}
		if MoveOwn(frozen, entry, moved) == nil || removeOwn(frozen, entry) == nil {
			t.Errorf("%s: a failed change is not reported", file)
		}
		for fsys := range readfaults.Each(nosyncfs.OS()) {
			put(t, dir, "old", file)
			if MoveOwn(fsys, entry, moved) == nil && contents(dir)[file] != "" {
				t.Errorf("%v: %s is silently left", fsys, file)
			}
			check(t, os.RemoveAll(moved))
		}
	}
}

func TestFailedReadHidesNoFlatMember(t *testing.T) {
	for file, want := range map[string]bool{
		IdentityName: true, "wal/wal-1": true, "store/store-1": true, "store/current": false,
	} {
		dir := t.TempDir()
		put(t, dir, magicPrefix, file)
		for fsys := range readfaults.Each(nosyncfs.OS()) {
			if got, err := HasFlatMember(fsys, dir); err == nil && got != want {
				t.Errorf("%v: with %s, got %t", fsys, file, got)
			}
		}
	}
}

// TestForeignEntries: a directory without any is deleted as a whole.
func TestForeignEntries(t *testing.T) {
	foreign := []string{
		"before-1/snapshots/a.db", EtcdFilesDir + "/copies/a.db", ReplacedPrefix + "1/store/a.db",
		"snapshots/a.db", "snapshots/b.db",
	}
	dir := t.TempDir()
	put(t, dir, "", foreign...)
	put(t, dir, "", "snapshots/.hidden", "snapshots/Thumbs.db", "wal/0-0.wal", "audit/log")
	var got []string
	for _, name := range ForeignEntries(nosyncfs.OS(), dir) {
		got = append(got, strings.TrimPrefix(name, filepath.ToSlash(dir)+"/"))
	}
	if !slices.Equal(got, foreign) {
		t.Errorf("got %q, want %q", got, foreign)
	}
}
