package offline

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/storage/fspath"
)

// ErrNotAbortable is wrapped by the error for a directory that an abort must not change.
var ErrNotAbortable = errors.New("the recovery cannot be aborted")

// Aborted is the state of a directory after an abort.
type Aborted struct {
	Member   recovery.ID
	IsFenced bool // it was so before the plan was made
}

// Abort undoes Apply, also one that was interrupted. It calls confirm before the first change. After a crash it is
// called again.
func (d *Dir) Abort(p *recovery.Plan, confirm func() error) (_ Aborted, err error) {
	if err := d.lockForChange(); err != nil {
		return Aborted{}, err
	}
	defer func() { err = errors.Join(err, RestoreOwner(d.path, "")) }()
	if err := d.finishInterrupted(p); err != nil {
		return Aborted{}, err
	}
	state, err := datadir.Inspect(readOnly, d.path)
	if err = errors.Join(err, state.Err, d.checkNotApplying()); err != nil {
		return Aborted{}, err
	}
	member := recovery.ID(state.Member)
	reported, isReported := p.Report(member)
	switch cluster := recovery.ID(state.ClusterID); {
	case cluster != p.NewCluster && cluster != p.Chosen().Cluster:
		err = notAbortable("%s belongs to cluster %v, and the plan replaces cluster %v by %v: pass the plan that was "+
			"applied here", d.path, cluster, p.Chosen().Cluster, p.NewCluster)
	case cluster == p.NewCluster:
		err = d.putBackOldFiles(p, member, confirm)
	case state.Successor == 0, reported.Fenced: // the plan has changed nothing
	case !isReported || recovery.ID(state.Successor) != p.NewCluster:
		err = notAbortable("%s was not fenced by this plan, but by cluster %x: join that cluster or, if it has never "+
			"started, pass its plan", d.path, state.Successor)
	default:
		err = d.liftFence(confirm)
	}
	if err != nil {
		return Aborted{}, err
	}
	return Aborted{Member: member, IsFenced: reported.Fenced}, datadir.RemoveAll(writable, d.join(buildName))
}

func notAbortable(format string, args ...any) error {
	return fmt.Errorf("%w: %s. Nothing was changed", ErrNotAbortable, fmt.Sprintf(format, args...))
}

func (d *Dir) liftFence(confirm func() error) error {
	if err := confirm(); err != nil {
		return err
	}
	return datadir.RemoveAll(writable, d.join(datadir.FenceFile.Name))
}

// putBackOldFiles deletes the new cluster's files, and installs those that Apply has set aside.
func (d *Dir) putBackOldFiles(p *recovery.Plan, member recovery.ID, confirm func() error) error {
	old := d.join(OldFiles(p))
	//mutant:false recovery-aborted-after-its-start
	if d.mayHaveWrites(p, member) {
		return notAbortable("%s has started in the new cluster, which may have acknowledged writes. Start it again, "+
			"and complete the recovery", d.path)
	}
	if !exists(fspath.Join(old, datadir.IdentityName)) {
		return notAbortable("%s does not have the files from before the recovery. If you have moved that directory, "+
			"put it back. An application's directory is changed in place, so replace it by your copy", old)
	}
	if err := confirm(); err != nil {
		return err
	}
	if err := datadir.RemoveAll(writable, d.join(buildName)); err != nil { // the new cluster's files move there
		return err
	}
	if err := writePlan(fspath.Join(old, datadir.PlanName), p); err != nil { // only this plan can complete the abort
		return err
	}
	undo := undo{d, p}
	if err := undo.install().Commit(old); err != nil {
		return err
	}
	return undo.finish()
}

// mayHaveWrites reports whether a directory of the new cluster may have a write that the old cluster lacks.
func (d *Dir) mayHaveWrites(p *recovery.Plan, member recovery.ID) bool {
	if p.IsRehearsal() || datadir.IsUnstarted(readOnly, d.path) {
		return false
	}
	// A survivor that has never received the new cluster's state is needed for another plan if the chosen one is lost.
	report, err := recovery.Inspect(readOnly, d.path)
	lacksState := err == nil && report.IsEmpty() && !report.Corrupt && len(d.snapshotNames()) == 0
	return !(p.Rejoins(member) && lacksState)
}

// undo is the reverse of swap. The directory counts as recovering until the old identity is back, which moves last.
type undo struct {
	*Dir
	plan *recovery.Plan
}

func (u undo) install() datadir.Install {
	return datadir.Install{FS: writable, Dir: u.path, Layout: datadir.RecoveryAbort(u.plan.NewCluster)}
}

func (u undo) finish() error {
	install := u.install()
	id, err := host.ReadIdentity(readOnly, u.path)
	if err != nil {
		return err
	}
	if reported, _ := u.plan.Report(recovery.ID(id.Member)); !reported.Fenced {
		fence := u.join(fspath.Join(install.Clearing, datadir.FenceFile.Name))
		if err := datadir.RemoveAll(writable, fence); err != nil {
			return err
		}
	}
	return install.Finish()
}

func writePlan(name string, p *recovery.Plan) error {
	return datadir.WriteFile(writable, name, bytes.NewReader(recovery.File{Plan: p}.Encode()))
}
