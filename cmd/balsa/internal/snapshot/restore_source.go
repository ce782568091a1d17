package snapshot

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/backup"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/vfs"
)

// restoreSource is the file or directory that "snapshot restore" reads.
type restoreSource struct {
	app      *cli.App
	warnings io.Writer
	path     string
	// mayRun is set for member/snap/db, which etcd's runbooks also restore while its server runs.
	mayRun        bool
	skipHashCheck bool
	warning       string   // set by readLiveCopy
	doubts        []string // set by noteDoubts
}

func newRestoreSource(a *cli.App, request RestoreRequest) *restoreSource {
	path := SourceOf(request.Source)
	return &restoreSource{
		app: a, warnings: request.Warnings,
		path: path, mayRun: path != request.Source, skipHashCheck: request.SkipHashCheck,
	}
}

// noteDoubts is a restore.Snapshot.OnRead.
func (s *restoreSource) noteDoubts(info backup.Info) { s.doubts = Doubts(s.path, info) }

// readLiveCopy is a restore.Snapshot.Fallback.
func (s *restoreSource) readLiveCopy(cause error, temp string) (*kv.Store, error) {
	isRunning := s.mayRun && errors.Is(cause, balsa.ErrLocked)
	isMismatch := errors.Is(cause, balsa.ErrCorrupt) || errors.Is(cause, balsa.ErrStateLost) ||
		errors.Is(cause, balsa.ErrExternalState)
	mayBeLive := isRunning || isMismatch
	if !mayBeLive || !IsBalsaDir(s.path) {
		return nil, cause
	}
	state, err := offline.ReadLiveCopy(s.path, temp, s.skipHashCheck)
	switch {
	case err != nil && isRunning:
		return nil, fmt.Errorf("%w; reading it meanwhile failed: %v", cause, err)
	case err != nil:
		return nil, fmt.Errorf("%w\nIt cannot be restored as a copy of a running member either: %v. Use another "+
			"backup, or save what is readable, and restore that file:\n  %s data salvage %s salvaged.db",
			cause, err, s.app.Program, shell.Path(s.path))
	case isRunning:
		s.warning = "its server is running, and any later writes are not restored."
	default:
		s.warning = "its files do not match: they were copied while the member ran, or some are lost. That " +
			"revision is its newest consistent state, and any later writes are not restored." +
			s.describeGap(state.Losses)
	}
	return state.Store, nil
}

func (s *restoreSource) describeGap(l offline.Losses) string {
	if len(l.Entries) == 0 {
		return ""
	}
	return fmt.Sprintf(` Log entries %d to %d are left out; "%s data salvage" may read some of them.`,
		l.Entries[0][0], l.Entries[0][1], s.app.Program)
}

// printRevision says which revision of a data directory was restored. etcdutl logs only the standard error.
func (s *restoreSource) printRevision(revision int64) {
	for _, doubt := range s.doubts {
		cli.Warnf(s.warnings, "%s.", doubt)
	}
	if s.warning != "" {
		cli.Warnf(s.warnings, "restored revision %d of %s: %s", revision, s.path, s.warning)
	} else if info, err := os.Stat(s.path); err == nil && info.IsDir() {
		cli.Linef(s.app.Stderr, "Restored revision %d of %s.", revision, s.path)
	}
	if IsBalsaDir(s.path) {
		s.warnOfLog()
	}
}

// warnOfLog reports a log that may end later or earlier than the copy that the operator has made.
func (s *restoreSource) warnOfLog() {
	dir, _ := datadir.Find(vfs.OS(), s.path)
	has := func(name string) bool { return datadir.IsPresent(vfs.OS(), filepath.Join(dir, name)) }
	if target, err := os.Readlink(filepath.Join(dir, datadir.WALDir)); err == nil && filepath.IsAbs(target) {
		cli.Warnf(s.warnings, "%s only links to its WAL, which is in %s. If it is a copy, the restore "+
			"also has the writes that the original has made since.", s.path, target)
	}
	if has(datadir.MirrorDir) && datadir.HasRun(vfs.OS(), dir) && !has(datadir.SummaryName) {
		cli.Warnf(s.warnings, "%s lacks the file %s. If it is an incomplete copy, its last writes may "+
			"be missing: check the revision.", s.path, datadir.SummaryName)
	}
}

// IsBalsaDir reports whether dir is a data directory of Balsa, and not of etcd.
func IsBalsaDir(dir string) bool {
	_, _, err := balsa.DataDirOwner(dir)
	return err == nil && !etcddata.IsDir(dir)
}

// SourceOf returns the data directory for member/snap/db of a Balsa server, or else path. That file is missing, or
// holds no data.
func SourceOf(path string) string {
	file, err := filepath.Abs(path)
	member := filepath.Join(file, "..", "..")
	dir := filepath.Dir(member)
	if err == nil && file == filepath.Join(etcddata.SnapDir(dir), "db") && IsBalsaDir(dir) {
		return dir
	}
	isRenamed := file == filepath.Join(member, datadir.SnapDir, "db") && IsBalsaDir(member) // as in member.bak
	if isRenamed && !datadir.MayHaveKeys(vfs.OS(), file) {
		return member
	}
	return path
}
