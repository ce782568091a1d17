package history

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Supersede implements stamp.Directories.
func (y *History) Supersede(peer raft.NodeID) {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if len(y.stopped.Reverts) == 0 {
		y.stopOutdated(datadir.Revert{Peer: peer})
	}
}

func (y *History) stopOutdated(r datadir.Revert) {
	y.stopped.Reverts = []datadir.Revert{r}
	y.reverted.Store(true)
	//mutant:later halt-before-the-marker
	y.writeMarker() // first, because the application may exit as soon as the host has stopped
	y.config.Host.Halt(y.RevertError())
}

func (y *History) writeMarker() {
	if err := y.stopped.Write(y.config.FS, y.config.Dir, y.config.identity()); err != nil {
		y.config.Logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}

// RevertError returns nil unless the directory is marked as reverted.
func (y *History) RevertError() error {
	switch {
	case len(y.stopped.Reverts) == 0:
		return nil
	case len(y.stopped.LostWrites) > 0: // ErrDataDirLost would cause the directory to be replaced
		return y.stopped.LostWrites[0].Err(y.config.Dir)
	}
	return y.stopped.Reverts[0].Err(y.config.Dir, y.config.identity().Member)
}

// MarkLostWrite durably records that a group must not start again, and returns the reason.
func (y *History) MarkLostWrite(lost datadir.LostWrite) error {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if len(y.stopped.LostWrites) < commitsMax {
		y.stopped.LostWrites = append(y.stopped.LostWrites, lost)
		y.writeMarker()
	}
	return lost.Err(y.config.Dir)
}

// CheckLostWrite fails for a group that MarkLostWrite has marked.
func (y *History) CheckLostWrite(id raft.GroupID) error {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	for _, lost := range y.stopped.LostWrites {
		if lost.Group == id {
			return lost.Err(y.config.Dir)
		}
	}
	return nil
}

// MarkDiverged is MarkLostWrite for a state that differs from the majority's. Digests are not stored, so without the
// marker a restart would serve the wrong state again.
func (y *History) MarkDiverged(d datadir.Divergence) error {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if len(y.stopped.Divergences) < commitsMax {
		y.stopped.Divergences = append(y.stopped.Divergences, d)
		y.writeMarker()
	}
	return d.Err(y.config.Dir)
}

// findDiverged returns the group's position in the marker, or -1. The caller holds markerMu.
func (y *History) findDiverged(id raft.GroupID) int {
	return slices.IndexFunc(y.stopped.Divergences, func(d datadir.Divergence) bool { return d.Group == id })
}

// CheckDiverged fails for a group that MarkDiverged has marked.
func (y *History) CheckDiverged(id raft.GroupID) error {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if i := y.findDiverged(id); i >= 0 {
		return y.stopped.Divergences[i].Err(y.config.Dir)
	}
	return nil
}

// ForgetDiverged clears the marker of a deleted group, so that it can be joined again.
func (y *History) ForgetDiverged(id raft.GroupID) {
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if i := y.findDiverged(id); i >= 0 {
		y.stopped.Divergences = slices.Delete(y.stopped.Divergences, i, i+1)
		y.writeMarker()
	}
}

// HasDiverged implements stamp.Directories.
func (y *History) HasDiverged(peer raft.NodeID, incarnation uint64) bool {
	diverged, _ := y.diverged.Load(peer)
	return diverged == incarnation
}

// NotePeerDiverged records that a majority has decided against the state in a peer's directory.
func (y *History) NotePeerDiverged(peer raft.NodeID, incarnation uint64) {
	y.diverged.Store(peer, incarnation)
}
