package datadir

import (
	"errors"
	"io/fs"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/storage/fspath"
	"github.com/balsa-raft/balsa/vfs"
)

// ErrNotEmpty is wrapped by the error of a restore into a directory that has, or may have, data.
var ErrNotEmpty = errors.New("the directory is not empty")

// systemNames are in lower case. File managers create some, and the others are in the top directory of a volume.
// Package hashicorp/importer has a copy.
var systemNames = []string{
	LostAndFound,
	".ds_store", ".fseventsd", ".spotlight-v100", ".temporaryitems", ".trashes", // macOS
	"desktop.ini", "thumbs.db", "$recycle.bin", "system volume information", // Windows
}

// IsSystemFile reports whether the operating system creates an entry with this name by itself. A directory that has
// only such entries counts as empty. macOS stores the extended attributes of NAME in ._NAME on some file systems.
func IsSystemFile(name string) bool {
	return slices.Contains(systemNames, strings.ToLower(name)) || strings.HasPrefix(name, "._")
}

// Contents lists the entries that make a data directory non-empty for a restore. The directory need not exist.
// It omits system files, what an interrupted first start leaves, and empty Volumes, which an operator cannot move away.
func Contents(fsys vfs.FS, dir string) ([]string, error) {
	names, err := List(fsys, dir)
	names = slices.DeleteFunc(names, IsSystemFile)
	// 0.8.0 leaves the facts when it moves a member aside. They are void under the next identity.
	unused := []string{LockName, IdentityName + ".new", factsName, factsName + copySuffix}
	for _, name := range Volumes() {
		if !slices.Contains(names, name) {
			continue
		}
		switch files, err := fsys.List(fspath.Join(dir, name)); {
		case errors.Is(err, fs.ErrNotExist): // the missing disk may have newer data than the backup
			return nil, errorf("%s is a symbolic link whose target is missing, so mount its disk first: %w",
				fspath.Join(dir, name), ErrNotEmpty)
		case err == nil && !slices.ContainsFunc(files, isVolumeData):
			unused = append(unused, name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return slices.Contains(unused, name) }), err
}

// IsEmptyVolume reports whether one of the Volumes is missing, or has no data.
func IsEmptyVolume(fsys vfs.FS, dir string) (bool, error) {
	files, err := List(fsys, dir)
	return err == nil && !slices.ContainsFunc(files, isVolumeData), err
}

// isVolumeData is false for the entries that outlast a member, and for etcd's preallocated segments.
func isVolumeData(name string) bool {
	if IsSystemFile(name) || strings.HasPrefix(name, ReplacedPrefix) {
		return false
	}
	return !slices.Contains([]string{
		WALPlaceholderName, WALOwnerName, EtcdFenceName, EtcdFilesDir, "0.tmp", "1.tmp",
	}, name)
}
