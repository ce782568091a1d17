package loader

import (
	"path/filepath"
	"strings"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/memberdir"
	"github.com/balsa-raft/balsa/vfs"
)

// Dirs returns --data-dir and --wal-dir.
func (c *Server) Dirs() memberdir.Dirs {
	return memberdir.Dirs{FS: vfs.OS(), Data: c.Dir, WAL: c.WALDir, PlaceholderDB: c.PlaceholderDB}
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
