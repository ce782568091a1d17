package datadir

import (
	"encoding/hex"
	"errors"
	"os"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// A job that copies etcd's db as a backup must fail on the placeholder. So where the system allows it, the placeholder
// is a symbolic link to a file that exists, but that nobody can read or write:
//
//	snap/db -> not-a-backup-STAMP -> /proc/self/ns/mnt
//
// The first link has the stamp, so a copy of it is as recognizable as one of the text. ADR 39 has the alternatives.

const (
	linkPrefix = "not-a-backup-"
	// unreadableFile is the file of Linux to which a placeholder links.
	unreadableFile = "/proc/self/ns/mnt"
)

// IsPlaceholderLink reports whether a path of the operating system is the link of a placeholder, or a copy of it.
func IsPlaceholderLink(name string) bool { return linkedText(name) != "" }

// linkedText returns the text that a placeholder's link stands for, or "" if name is no such link.
func linkedText(name string) string {
	target, _ := os.Readlink(name) // the caller opens anything else, and sees the error
	digits, isOwn := strings.CutPrefix(target, linkPrefix)
	if !isOwn {
		return ""
	}
	return placeholderStart + "\n" + stampPrefix + digits
}

// isPlaceholderFile reports whether an entry of SnapDir is a part of the placeholder.
func isPlaceholderFile(name string) bool {
	return strings.TrimSuffix(name, ".new") == fspath.Base(dbName) || strings.HasPrefix(name, linkPrefix)
}

// ListBesidePlaceholder lists SnapDir without the db, and without the parts of a placeholder.
func ListBesidePlaceholder(fsys vfs.FS, snapDir string) (others []string, _ error) {
	names, err := List(fsys, snapDir)
	for _, name := range names {
		if !isPlaceholderFile(name) {
			others = append(others, name)
		}
	}
	return others, err
}

// writePlaceholder replaces the placeholder atomically.
func writePlaceholder(fsys vfs.FS, name string, s placeholderStamp) error {
	if fspath.Base(name) == SnapDir { // a flat directory has no db to copy
		return WriteFile(fsys, name, strings.NewReader(s.text()))
	}
	target := linkPrefix + hex.EncodeToString(stampFile.Encode(s.body()))
	isLinked, err := linkPlaceholder(fsys, name, target)
	if err == nil && !isLinked {
		target, err = "", WriteFile(fsys, name, strings.NewReader(s.text()))
	}
	if err != nil {
		return err
	}
	snap := fspath.Dir(name)
	names, err := fsys.List(snap)
	for _, old := range names {
		if strings.HasPrefix(old, linkPrefix) && old != target {
			err = errors.Join(err, fsys.Remove(fspath.Join(snap, old)))
		}
	}
	return err
}

// linkPlaceholder returns false if the system lacks unreadableFile, or the file system lacks links.
func linkPlaceholder(fsys vfs.FS, name, target string) (bool, error) {
	if _, err := os.Stat(unreadableFile); err != nil {
		return false, nil
	}
	snap, temp := fspath.Dir(name), name+".new"
	for _, link := range []struct{ name, to string }{{fspath.Join(snap, target), unreadableFile}, {temp, target}} {
		if err := ioError(fsys.Remove(link.name)); err != nil {
			return false, err
		}
		if os.Symlink(link.to, link.name) != nil {
			return false, nil
		}
		// fsys may not be the operating system's. Wine reports success, and creates no link.
		if has, err := exists(fsys, link.name); !has {
			return false, errors.Join(err, ioError(osfile.Remove(link.name)))
		}
	}
	// Otherwise a crash could leave a link without its target, which deployers take for a missing db.
	if err := fsys.SyncDir(snap); err != nil {
		return false, err
	}
	return true, Rename(fsys, temp, name)
}
