package datadir

import (
	"errors"
	"os"
	"strings"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// On Linux, 0.8.0 has stored its placeholder as two symbolic links, on which programs fail that read every file:
//
//	snap/db -> not-a-backup-STAMP -> /proc/self/ns/mnt

const (
	linkPrefix = "not-a-backup-"
	oldLinks   = linkPrefix + "*"
)

// IsPlaceholderLink reports whether a path of the operating system is the placeholder of 0.8.0.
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

// RemoveOldLinks removes the links from the old files that are kept in and beside a member directory. Those of the
// member itself are left to StampPlaceholder.
func RemoveOldLinks(fsys vfs.FS, dir string) error {
	dataDir := dataDirOf(fsys, dir)
	return removeLinksBelow(fsys, dataDir, fspath.Join(Nested(dataDir), SnapDir), Nested(dataDir))
}

// removeLinksBelow enters only the directories that may have an old member, because an operator's may be large, or be
// another server's. The only link that it follows is nested.
func removeLinksBelow(fsys vfs.FS, dir, ownSnap, nested string) error {
	names, err := listAccessible(fsys, dir)
	mayHaveMember := patterns{EtcdDir + "*", EvidenceDir, "replaced", "old", Restore.Work, Migration.Work}
	for _, name := range names {
		switch entry := fspath.Join(dir, name); {
		case entry == ownSnap, entry != nested && IsLink(entry):
		case name == SnapDir:
			err = errors.Join(err, removeLinksIn(fsys, entry))
		case IsKept(name), mayHaveMember.match(name):
			err = errors.Join(err, removeLinksBelow(fsys, entry, ownSnap, nested))
		}
	}
	return err
}

// removeLinksIn also removes the file into which a copy has turned the second link.
func removeLinksIn(fsys vfs.FS, snapDir string) error {
	names, err := listAccessible(fsys, snapDir)
	for _, name := range names {
		if file := fspath.Join(snapDir, name); strings.HasPrefix(name, linkPrefix) || IsPlaceholderLink(file) {
			err = errors.Join(err, removeFile(fsys, file))
		}
	}
	return err
}
