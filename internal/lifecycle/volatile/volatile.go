// Package volatile finds the parts of a data directory that a reboot erases.
package volatile

import (
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/base/simdisk"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
)

// Dir is a directory whose file system is in memory. An fsync succeeds there, but a reboot erases the files.
type Dir struct {
	Dir        string
	FileSystem string // tmpfs or ramfs
}

// Find returns the first part of a data directory that is volatile, or zero. dir is a directory of the
// operating system.
func Find(dir string) Dir {
	if simdisk.Installed != nil {
		return Dir{}
	}
	for _, name := range append([]string{""}, datadir.Volumes()...) { // each may be a mount or a link
		at := filepath.Join(dir, name)
		fileSystem := volatileFileSystem(at)
		if fileSystem == "" {
			continue
		}
		if target, err := filepath.EvalSymlinks(at); err == nil && datadir.IsLink(at) {
			at = target // operators know --wal-dir, and not the link to it
		}
		return Dir{at, fileSystem}
	}
	return Dir{}
}
