package node

import (
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/vfs"
)

// inspect reads the state of the directory, and records it for the next decision.
func (s *starter[C, R]) inspect(attempt *startup.Attempt) (datadir.State, error) {
	c := s.config
	state, ignoresEtcd, err := inspectBesideEtcd(c.FS, c.Dir, attempt.Settings.Mode)
	if err != nil {
		return state, err
	}
	if ignoresEtcd && !s.hasWarnedOfEtcd {
		s.hasWarnedOfEtcd = true
		c.Logger.Warn("ignoring etcd's data in the data directory", "path", datadir.Nested(c.Dir),
			"advice", `move it away if it is no longer needed; "balsa server" and package embed do not start beside it`)
	}
	attempt.Inspected(state)
	return state, nil
}

// inspectBesideEtcd never reads etcd's files. They stop the library only if it would start an empty cluster in their
// place, or if a migration has started to move them.
func inspectBesideEtcd(fsys vfs.FS, dataDir string, mode startup.Mode) (_ datadir.State, ignoresEtcd bool, _ error) {
	dir, err := datadir.Find(fsys, dataDir)
	if err != nil {
		return datadir.State{}, false, err
	}
	own, err := datadir.Inspect(fsys, dir)
	if err != nil || own.Kind == datadir.RollingBack {
		return own, false, err
	}
	own.DetectSwap(fsys, dataDir)
	wouldBootstrap := own.Kind == datadir.Empty && mode == startup.ModeNew
	needsEtcdsPlaceholder := false
	err = datadir.FailStop(fsys, func(fsys vfs.FS) error {
		needsEtcdsPlaceholder = wouldBootstrap || own.Member == 0 && datadir.IsMigrating(fsys, dataDir)
		//mutant:false bootstrap-ignores-etcd
		if needsEtcdsPlaceholder {
			own.DetectEtcd(fsys, dataDir)
		}
		return nil
	})
	isExplained := own.Kind == datadir.StrayEtcd || own.Kind == datadir.Unreadable
	if err != nil && !isExplained {
		return own, false, errorf("balsa: cannot tell whether %s has etcd's data: %w", dataDir, err)
	}
	return own, own.HasEtcdDir && !needsEtcdsPlaceholder, nil
}
