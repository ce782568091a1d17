package host

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// stopDiverged stops the group, now and at all later starts. Digests are not stored, so without the marker a restart
// would serve the wrong state again.
func (g *Group) stopDiverged(r entryRange) {
	y, d := &g.host.history, datadir.Divergence{Group: g.id, After: r.after, Last: r.last}
	y.marking.Lock()
	if len(y.stopped.Divergences) < commitsMax {
		y.stopped.Divergences = append(y.stopped.Divergences, d)
		y.mark() // before fail, after which the process may exit
	}
	y.marking.Unlock()
	g.fail(d.Err(g.host.config.Dir))
}

// findDiverged returns the group's position in the marker, or -1. The caller holds y.marking.
func (y *history) findDiverged(id raft.GroupID) int {
	return slices.IndexFunc(y.stopped.Divergences, func(d datadir.Divergence) bool { return d.Group == id })
}

// checkDiverged fails for a group that stopDiverged has stopped.
func (y *history) checkDiverged(id raft.GroupID) error {
	y.marking.Lock()
	defer y.marking.Unlock()
	if i := y.findDiverged(id); i >= 0 {
		return errorf("%w: %w", ErrFailed, y.stopped.Divergences[i].Err(y.host.config.Dir))
	}
	return nil
}

// forgetDiverged lets a group whose data is deleted be joined again.
func (y *history) forgetDiverged(id raft.GroupID) {
	y.marking.Lock()
	defer y.marking.Unlock()
	if i := y.findDiverged(id); i >= 0 {
		y.stopped.Divergences = slices.Delete(y.stopped.Divergences, i, i+1)
		y.mark()
	}
}

// HasDiverged implements stamp.Directories.
func (y *history) HasDiverged(peer raft.NodeID, incarnation uint64) bool {
	diverged, _ := y.diverged.Load(peer)
	return diverged == incarnation
}
