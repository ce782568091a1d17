package snapshot

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/etcddata"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/kv"
)

// restoreSource is the file or directory that "snapshot restore" reads.
type restoreSource struct {
	app  *cli.App
	path string
	// mayRun is set for member/snap/db, which etcd's runbooks also restore while its server runs.
	mayRun  bool
	warning string // set by readLiveCopy
}

func newRestoreSource(a *cli.App, argument string) *restoreSource {
	path := SourceOf(argument)
	return &restoreSource{app: a, path: path, mayRun: path != argument}
}

// readLiveCopy is a restore.Snapshot.Fallback.
func (s *restoreSource) readLiveCopy(cause error, temp string) (*kv.Store, error) {
	isRunning := s.mayRun && errors.Is(cause, balsa.ErrLocked)
	isMismatch := errors.Is(cause, balsa.ErrCorrupt) || errors.Is(cause, balsa.ErrStateLost) ||
		errors.Is(cause, balsa.ErrExternalState)
	mayBeLive := isRunning || isMismatch
	if !mayBeLive || !IsBalsaDir(s.path) {
		return nil, cause
	}
	state, err := offline.ReadLiveCopy(s.path, temp)
	switch {
	case err != nil && isRunning:
		return nil, fmt.Errorf("%w; reading it meanwhile failed: %v", cause, err)
	case err != nil:
		return nil, fmt.Errorf("%w\nIt cannot be restored as a copy of a running member either: %v. Use another "+
			"backup, or save what is readable, and restore that file:\n  %s data salvage %s salvaged.db",
			cause, err, s.app.Program, cli.Quote(s.path))
	case isRunning:
		s.warning = "its server is running, and any later writes are not restored."
	default:
		s.warning = "its files do not match, as in a copy of a running member. That revision is its newest " +
			"consistent state, and any later writes are not restored." + s.describeGap(state.Losses)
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
	if s.warning != "" {
		fmt.Fprintf(s.app.Stderr, "Warning: restored revision %d of %s: %s\n", revision, s.path, s.warning)
	} else if info, err := os.Stat(s.path); err == nil && info.IsDir() {
		fmt.Fprintf(s.app.Stderr, "Restored revision %d of %s.\n", revision, s.path)
	}
}

// IsBalsaDir reports whether dir is a data directory of Balsa, and not of etcd.
func IsBalsaDir(dir string) bool {
	_, _, err := balsa.DataDirOwner(dir)
	return err == nil && !etcddata.IsDir(dir)
}

// SourceOf returns the data directory for member/snap/db of a Balsa server, or else path. That file holds no data, and
// the directories of 0.5.0 lack it.
func SourceOf(path string) string {
	file, err := filepath.Abs(path)
	member := filepath.Join(file, "..", "..")
	dir := filepath.Dir(member)
	if err == nil && file == filepath.Join(etcddata.SnapDir(dir), "db") && IsBalsaDir(dir) {
		return dir
	}
	isRenamed := file == filepath.Join(member, datadir.SnapDir, "db") && IsBalsaDir(member) // as in member.bak
	if isRenamed && etcddata.IsPlaceholder(file) {
		return member
	}
	return path
}
