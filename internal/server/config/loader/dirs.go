package loader

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/start/memberdir"
	"github.com/balsa-raft/balsa/vfs"
)

// defaultDirSuffix follows the member's name in the default data directory.
const defaultDirSuffix = ".balsa"

// Dirs returns --data-dir and --wal-dir.
func (c *Server) Dirs() memberdir.Dirs {
	return memberdir.Dirs{FS: vfs.OS(), Data: c.Dir, WAL: c.WALDir, PlaceholderDB: c.PlaceholderDB}
}

// defaultDataDir sets the data directory if no setting does.
func (c *Server) defaultDataDir() {
	if c.Dir == "" {
		c.Dir = c.Name + defaultDirSuffix
		_, err := os.Lstat(c.Dir) // an empty one may be the volume that is meant for the data
		prefersEtcds := c.asEtcd && errors.Is(err, os.ErrNotExist)
		// Beside a member that is corrupt or unreadable, etcd's directory has older data.
		isUsed, err := hasMemberFiles(vfs.OS(), c.Dir)
		isUnused := !isUsed && (err == nil || errors.Is(err, oserr.NotDir))
		if etcds := c.Name + ".etcd"; prefersEtcds || isUnused && hasData(etcds, c.etcdDirs.wal) {
			c.Dir = etcds
		}
	}
}

// DataDirWarnings returns the warnings about files in and around the data directory.
func (c *Server) DataDirWarnings() []string {
	warnings := c.unusedData()
	if files := c.foreignFiles(); len(files) > 0 {
		warnings = append(warnings, "member/ has files that Balsa has not created, and that a restore would "+
			"delete; move them elsewhere: "+strings.Join(files, ", "))
	}
	return warnings
}

// foreignFilesMax bounds the paths in a report. The others are only counted.
const foreignFilesMax = 5

// foreignFiles returns an operator's files that are among the member's own in member/.
func (c *Server) foreignFiles() []string {
	paths := datadir.ForeignEntries(vfs.OS(), absPath(datadir.Nested(c.Dir)))
	if len(paths) <= foreignFilesMax {
		return paths
	}
	return append(paths[:foreignFilesMax], fmt.Sprintf("and %d more", len(paths)-foreignFilesMax))
}

// checkWALDir rejects a directory in which the WAL would mix with the member's other files.
func (c *Server) checkWALDir(where string) error {
	wal, nested := absPath(c.WALDir), absPath(datadir.Nested(c.Dir))
	const separator = string(filepath.Separator) // links are not resolved, because member/wal leads to --wal-dir
	isShared := wal == absPath(c.Dir) || wal == nested
	for _, name := range append(datadir.Entries(), datadir.SnapDir) {
		isShared = isShared || strings.HasPrefix(wal+separator, filepath.Join(nested, name)+separator)
	}
	if c.WALDir == "" || !isShared || wal == filepath.Join(nested, datadir.WALDir) {
		return nil
	}
	return Invalid("%s %s is also used for other files of the member: remove the setting to keep the WAL in the "+
		"data directory, or choose a separate directory", where, c.WALDir)
}
