package revert

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
)

// Supersede implements stamp.Directories.
func (d *Detector) Supersede(peer raft.NodeID) {
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if len(d.stopped.Reverts) == 0 {
		d.stopOutdated(datadir.Revert{Peer: peer})
	}
}

func (d *Detector) stopOutdated(r datadir.Revert) {
	d.stopped.Reverts = []datadir.Revert{r}
	d.reverted.Store(true)
	//mutant:later halt-before-the-marker
	d.writeMarker() // first, because the application may exit as soon as the host has stopped
	d.config.Host.Halt(d.RevertError())
}

func (d *Detector) writeMarker() {
	if err := d.stopped.Write(d.config.FS, d.config.Dir, d.config.identity()); err != nil {
		d.config.Logger.Error("failed to mark the data directory; do not restart this member", "error", err)
	}
}

// RevertError returns nil unless the directory is marked as reverted.
func (d *Detector) RevertError() error {
	switch {
	case len(d.stopped.Reverts) == 0:
		return nil
	case len(d.stopped.LostWrites) > 0: // ErrDataDirLost would cause the directory to be replaced
		return d.stopped.LostWrites[0].Err(d.config.Dir)
	}
	return d.stopped.Reverts[0].Err(d.config.Dir, d.config.identity().Member)
}

// MarkLostWrite durably records that a group must not start again, and returns the reason.
func (d *Detector) MarkLostWrite(lost datadir.LostWrite) error {
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if len(d.stopped.LostWrites) < commitsMax {
		d.stopped.LostWrites = append(d.stopped.LostWrites, lost)
		d.writeMarker()
	}
	return lost.Err(d.config.Dir)
}

// CheckLostWrite fails for a group that MarkLostWrite has marked.
func (d *Detector) CheckLostWrite(id raft.GroupID) error {
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	for _, lost := range d.stopped.LostWrites {
		if lost.Group == id {
			return lost.Err(d.config.Dir)
		}
	}
	return nil
}

// MarkDiverged is MarkLostWrite for a state that differs from the majority's. Digests are not stored, so without the
// marker a restart would serve the wrong state again.
func (d *Detector) MarkDiverged(at datadir.Divergence) error {
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if len(d.stopped.Divergences) < commitsMax {
		d.stopped.Divergences = append(d.stopped.Divergences, at)
		d.writeMarker()
	}
	return at.Err(d.config.Dir)
}

// findDiverged returns the group's position in the marker, or -1. The caller holds markerMu.
func (d *Detector) findDiverged(id raft.GroupID) int {
	return slices.IndexFunc(d.stopped.Divergences, func(at datadir.Divergence) bool { return at.Group == id })
}

// CheckDiverged fails for a group that MarkDiverged has marked.
func (d *Detector) CheckDiverged(id raft.GroupID) error {
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if i := d.findDiverged(id); i >= 0 {
		return d.stopped.Divergences[i].Err(d.config.Dir)
	}
	return nil
}

// ForgetDiverged clears the marker of a deleted group, so that it can be joined again.
func (d *Detector) ForgetDiverged(id raft.GroupID) {
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if i := d.findDiverged(id); i >= 0 {
		d.stopped.Divergences = slices.Delete(d.stopped.Divergences, i, i+1)
		d.writeMarker()
	}
}

// HasDiverged implements stamp.Directories.
func (d *Detector) HasDiverged(peer raft.NodeID, incarnation uint64) bool {
	diverged, _ := d.diverged.Load(peer)
	return diverged == incarnation
}

// NotePeerDiverged records that a majority has decided against the state in a peer's directory.
func (d *Detector) NotePeerDiverged(peer raft.NodeID, incarnation uint64) {
	d.diverged.Store(peer, incarnation)
}
