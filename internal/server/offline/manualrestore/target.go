package manualrestore

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/badinput"
	"github.com/balsa-raft/balsa/internal/base/interrupt"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/vfs"
)

// Target is the member whose data directory a restore creates.
type Target struct {
	Config  node.Config
	Options restore.Options
	// BackupURL is the archive in the server's settings, or "".
	BackupURL string
}

// NewTarget checks that a server's settings describe a member of a new cluster, and completes the options from them.
func NewTarget(env offline.Env, s settings.Settings, hasData bool, o restore.Options) (Target, error) {
	if hasData { // an existing data directory changes what some settings mean
		cause := fmt.Errorf("%s is already the data directory of a server, and was not changed", s.Dir)
		return Target{}, dirInUse(s.Dir, &restore.TargetError{Err: cause})
	}
	config, err := initialMemberConfig(env, s)
	if err != nil {
		return Target{}, err
	}
	o.PlaceholderDB, o.WALDir = s.PlaceholderDB, unusedWALDir(env, o.WALDir)
	return Target{Config: config, Options: o}, nil
}

// initialMemberConfig returns the configuration with which the server would bootstrap a new cluster.
func initialMemberConfig(env offline.Env, start settings.Settings) (node.Config, error) {
	if start.Existing { // kubeadm and kubespray leave it in the settings of a running member
		start.Existing = false
		env.Warnf("--initial-cluster-state existing is ignored: a restore bootstraps a new " +
			"cluster, so --initial-cluster must list all of its members, and be the same for each")
	}
	if len(start.JoinEndpoints) > 0 {
		return node.Config{}, badinput.Errorf("a server with --join gets its data from the cluster, not from a " +
			"backup: to bootstrap a new cluster from this backup, remove --join, and list all members in " +
			"--initial-cluster")
	}
	return start.RestoreConfig()
}

// unusedWALDir returns --wal-dir, unless it has a WAL. The settings may be those of a server that is still running.
func unusedWALDir(env offline.Env, dir string) string {
	if dir == "" {
		return ""
	}
	if isEmpty, _ := datadir.IsEmptyVolume(vfs.OS(), dir); !isEmpty {
		env.Warnf("--wal-dir %s is not empty, and was not changed. When the restored member "+
			"starts, it moves an old WAL aside, unless that WAL's data directory is still in place", dir)
		return ""
	}
	return dir
}

// create calls one of package restore's functions, and gives the new files to the directory's owner.
func (t Target) create(
	ctx context.Context, env offline.Env, run func(restore.Options) (restore.Result, error),
) (Restored, error) {
	dir, options := t.Config.Dir, t.Options
	options.Verifying = func(done, total int64) { env.Progress.Step("verifying "+dir, done, total) }
	var result restore.Result
	err := interrupt.Do(ctx, func() (err error) {
		defer env.Progress.Clear()
		result, err = run(options)
		return err
	})
	switch {
	case errors.Is(err, balsa.ErrDataDirNotEmpty):
		return Restored{}, dirInUse(dir, err)
	case errors.Is(err, restore.ErrRaiseTooLarge):
		return Restored{}, badinput.Errorf("%w", err)
	case err != nil:
		return Restored{}, err
	}
	if err := offline.RestoreOwner(dir, options.WALDir); err != nil { // a container's root may lack CAP_CHOWN
		first, _, _ := strings.Cut(err.Error(), "\n") // there is one line for each file
		env.Warnf("failed to give the restored files to the directory's owner: %s", first)
	}
	return Restored{Result: result, ArchivedRevision: options.Above}, nil
}

func dirInUse(dir string, err error) error {
	move := remedy.Do(remedy.ClearTarget,
		"move that one away. Of a mount point or a symbolic link, move only the contents")
	if s, ok := unusedRestore(dir); ok {
		return badinput.Errorf("%w. It has a complete restore of revision %d, as cluster %x, that has never run. If "+
			"that is this restore, which was interrupted at its end, give the directory to the server's user, and "+
			"start the server. Otherwise choose a new directory with --data-dir, or %w",
			err, s.Origin.Revision, s.ClusterID, move.Err())
	}
	return badinput.Errorf("%w: choose a new directory with --data-dir, or %w", err, move.Err())
}

// unusedRestore reports whether a data directory has a complete restore, on which no server has started.
func unusedRestore(dataDir string) (_ datadir.State, ok bool) {
	dir, err := datadir.Find(vfs.OS(), dataDir)
	if err != nil {
		return datadir.State{}, false
	}
	s, err := datadir.Inspect(vfs.OS(), dir)
	return s, err == nil && s.Origin.Kind == datadir.FromBackup && !datadir.HasRun(vfs.OS(), dir)
}
