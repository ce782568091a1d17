package manualrestore

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// Snapshot is the file or the data directory that the operator has named.
type Snapshot struct {
	Path          string
	EtcdWAL       string // the --wal-dir of the etcd in Path, if it had one
	SkipHashCheck bool   // accept a file without a checksum
}

// Source describes what FromSnapshot has read.
type Source struct {
	// Path is the data directory if Snapshot.Path is its member/snap/db: see offline.SourceOf.
	Path string
	// Doubts are those of backup.Info.
	Doubts []string
	// LiveCopy, if not empty, says why only an earlier state of a data directory may have been restored.
	LiveCopy string
	// LogWarnings say why the log may end later or earlier than the copy that the operator has made.
	LogWarnings []string
}

// reader collects the Source while package restore reads it.
type reader struct {
	Snapshot
	program string
	found   Source
}

// noteDoubts is a restore.Snapshot.OnRead.
func (s *reader) noteDoubts(info backup.Info) { s.found.Doubts = info.Doubts(s.found.Path) }

// readLiveCopy is a restore.Snapshot.Fallback.
func (s *reader) readLiveCopy(cause error, temp string) (*kv.Store, error) {
	mayRun := s.found.Path != s.Path // etcd's runbooks also restore member/snap/db while its server runs
	isRunning := mayRun && errors.Is(cause, balsa.ErrLocked)
	isMismatch := errors.Is(cause, balsa.ErrCorrupt) || errors.Is(cause, balsa.ErrStateLost) ||
		errors.Is(cause, balsa.ErrExternalState)
	mayBeLive := isRunning || isMismatch
	if !mayBeLive || !offline.IsBalsaDir(s.found.Path) {
		return nil, cause
	}
	state, err := offline.ReadLiveCopy(s.found.Path, temp, s.SkipHashCheck)
	switch {
	case err != nil && isRunning:
		return nil, fmt.Errorf("%w; reading it meanwhile failed: %v", cause, err)
	case err != nil:
		return nil, fmt.Errorf("%w\nIt cannot be restored as a copy of a running member either: %v. Use another "+
			"backup, or save what is readable, and restore that file:\n  %s data salvage %s salvaged.db",
			cause, err, s.program, shell.Path(s.found.Path))
	case isRunning:
		s.found.LiveCopy = "its server is running, and any later writes are not restored."
	default:
		s.found.LiveCopy = "its files do not match: they were copied while the member ran, or some are lost. That " +
			"revision is its newest consistent state, and any later writes are not restored." +
			s.describeGap(state.Losses)
	}
	return state.Store, nil
}

func (s *reader) describeGap(l offline.Losses) string {
	if len(l.Entries) == 0 {
		return ""
	}
	return fmt.Sprintf(` Log entries %d to %d are left out; "%s data salvage" may read some of them.`,
		l.Entries[0][0], l.Entries[0][1], s.program)
}

func logWarnings(path string) (warnings []string) {
	if !offline.IsBalsaDir(path) {
		return nil
	}
	dir, _ := datadir.Find(vfs.OS(), path)
	has := func(name string) bool { return datadir.IsPresent(vfs.OS(), filepath.Join(dir, name)) }
	if target, err := os.Readlink(filepath.Join(dir, datadir.WALDir)); err == nil && filepath.IsAbs(target) {
		warnings = append(warnings, fmt.Sprintf("%s only links to its WAL, which is in %s. If it is a copy, the "+
			"restore also has the writes that the original has made since.", path, target))
	}
	if has(datadir.MirrorDir) && datadir.HasRun(vfs.OS(), dir) && !has(datadir.SummaryName) {
		warnings = append(warnings, fmt.Sprintf("%s lacks the file %s. If it is an incomplete copy, its last "+
			"writes may be missing: check the revision.", path, datadir.SummaryName))
	}
	return warnings
}

// IsSnapshot reports whether source is a file or a data directory, and so no archive.
func IsSnapshot(source string) bool {
	info, err := os.Stat(source)
	if err != nil || strings.Contains(source, "://") {
		return false
	}
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(source, name))
		return err == nil
	}
	return !info.IsDir() || etcddata.IsDir(source) ||
		slices.ContainsFunc([]string{datadir.IdentityName, datadir.WALDir, datadir.EtcdDir}, has)
}
