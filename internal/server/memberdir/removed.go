package memberdir

import (
	"path/filepath"
	"time"

	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/vfs"
)

// Archive renames the data directory of a removed member to DIR.removed, and returns that path.
func Archive(dir string) (archive string, err error) {
	if dir, err = filepath.Abs(dir); err != nil { // with "data/" or ".", the archive would be inside the directory
		return "", err
	}
	archive = dir + ".removed"
	if err := makeWayForArchive(archive); err != nil {
		return "", err
	}
	return archive, osfile.Rename(dir, archive)
}

// makeWayForArchive deletes an earlier archive, unless that would delete an operator's files, such as backups.
func makeWayForArchive(archive string) error {
	if datadir.HasOnlyOwnFiles(vfs.OS(), archive) {
		return osfile.RemoveAll(archive)
	}
	return osfile.Rename(archive, archive+"-"+time.Now().UTC().Format("20060102-150405.000"))
}
