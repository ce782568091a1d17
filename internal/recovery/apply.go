package recovery

import (
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/vfs"
)

// ErrStale is wrapped by the error for a directory that does not match its report in the plan.
var ErrStale = errors.New("the plan is stale, or is for other directories")

// Check returns an error unless a directory is still as the plan's report describes it.
func (p *Plan) Check(now Report) error {
	var why string
	switch then, ok := p.Report(now.Member); {
	case now.Cluster != p.Chosen().Cluster:
		why = fmt.Sprintf("belongs to cluster %v, not to %v", now.Cluster, p.Chosen().Cluster)
	case !ok:
		why = fmt.Sprintf("belongs to %s, of which the plan has no report", p.label(now.Member))
	case now.Incarnation != then.Incarnation:
		why = "is not the directory that was reported for " + p.label(now.Member)
	case !slices.EqualFunc(now.Groups, then.Groups, func(a, b Group) bool { return a.ID == b.ID && a.Last == b.Last }),
		(now.Store == nil) != (then.Store == nil), !slices.Equal(now.unreadable(), then.unreadable()):
		why = fmt.Sprintf("has changed from (%v) to (%v)", then, now)
	default:
		return nil
	}
	return fmt.Errorf("%w: %s %s. Nothing was changed. Stop all members, and make new reports and a new plan",
		ErrStale, now.Dir, why)
}

// Apply turns the chosen directory into the new cluster, and fences any other. It leaves the state machine alone. After
// a crash it is called again. The caller holds the lock, and fsys shares it, like a datadir.Locked.
func (p *Plan) Apply(fsys vfs.FS, dir string) error {
	now, err := Inspect(fsys, dir)
	if err != nil {
		return err
	}
	if now.Cluster != p.NewCluster { // else the next start completes what a crash may have left
		if err := p.Check(now); err != nil {
			return err
		}
		if now.Member != p.Survivor {
			return host.Fence(fsys, dir, uint64(p.NewCluster))
		}
		if err := host.ForgetNewCluster(fsys, dir); err != nil { // or an earlier request would suppress this one
			return err
		}
		_, err = host.ForceNewCluster(fsys, dir, uint64(p.NewCluster), func(host.DataDir) error { return nil })
		if err != nil {
			return err
		}
	}
	return host.ForgetNewCluster(fsys, dir)
}
