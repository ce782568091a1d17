package offline

import (
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
)

// swap replaces the files of a server's directory by those of the new cluster. The old identity is fenced first and
// replaced last, so no server starts in between.
type swap struct {
	*Dir
	plan *recovery.Plan
}

const buildName = datadir.RecoveryScratchDir

// OldFiles returns the subdirectory in which Apply keeps the files of the old cluster.
func OldFiles(p *recovery.Plan) string { return datadir.Recovery(p.NewCluster).Old }

func (s swap) install() datadir.Install {
	return datadir.Install{FS: writable, Dir: s.path, Layout: datadir.Recovery(s.plan.NewCluster)}
}

func (s swap) start() error {
	if err := datadir.HealIdentity(writable, s.path); err != nil { // its mirror is about to move
		return err
	}
	// No other plan can complete the swap. The second copy is installed, for the first start.
	for _, name := range []string{datadir.PlanName, datadir.AppliedPlanName} {
		if err := writePlan(s.join(buildName+"/"+name), s.plan); err != nil {
			return err
		}
	}
	if err := host.Fence(writable, s.path, uint64(s.plan.NewCluster)); err != nil {
		return err
	}
	if err := s.install().Commit(s.join(buildName)); err != nil {
		return err
	}
	return s.finish()
}

func (s swap) finish() error {
	if err := s.install().Finish(); err != nil {
		return err
	}
	// A process may have been killed before the new identity was durable. Without the fence, the old one could start.
	if err := writable.SyncDir(s.path); err != nil {
		return err
	}
	if host.CheckFence(readOnly, s.path, uint64(s.plan.NewCluster)) != nil { // it is a later plan's
		return nil
	}
	return datadir.RemoveAll(writable, s.join(datadir.FenceFile.Name))
}
