package revert

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/raft"
)

// Advance records the WAL's position after a durable batch.
func (d *Detector) Advance(position uint64) { d.position.Store(position) }

// isBatchMissing reports whether a WAL that ends at position certainly does not contain the batch s.
func isBatchMissing(starts []datadir.Start, position uint64, s stamp.Stamp) bool {
	//mutant:false reverted-disk-undetected
	if s.Position > position {
		return true
	}
	for _, start := range slices.Backward(starts) {
		if start.Position < s.Position {
			return start.ID != s.Start
		}
	}
	return false
}

// Latest implements stamp.Tracker.
func (d *Detector) Latest() stamp.Stamp {
	start := d.starts[len(d.starts)-1]
	if position := d.position.Load(); position > start.Position {
		return stamp.Stamp{Position: position, Start: start.ID}
	}
	return stamp.Stamp{}
}

// Record implements stamp.Tracker.
func (d *Detector) Record(peer raft.NodeID, incarnation uint64, s stamp.Stamp) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p := d.find(peer, incarnation)
	if p == nil {
		kept := d.peers[max(0, len(d.peers)+1-peerStampsMax):]
		d.peers = append(kept, datadir.PeerStamp{Peer: peer, Incarnation: incarnation})
		p = &d.peers[len(d.peers)-1]
	}
	if s.Position > p.Position {
		p.Stamp, d.dirty = s, true
	}
}

// Recorded implements stamp.Tracker.
func (d *Detector) Recorded(peer raft.NodeID, incarnation uint64) stamp.Stamp {
	d.mu.Lock()
	defer d.mu.Unlock()
	if p := d.find(peer, incarnation); p != nil {
		return p.Stamp
	}
	return stamp.Stamp{}
}

func (d *Detector) find(peer raft.NodeID, incarnation uint64) *datadir.PeerStamp {
	for i := range d.peers {
		if p := &d.peers[i]; p.Peer == peer && p.Incarnation == incarnation {
			return p
		}
	}
	return nil
}

// Verify implements stamp.Tracker.
func (d *Detector) Verify(peer raft.NodeID, s stamp.Stamp) error {
	// A handshake that passes must not wait for a stalled disk, so it neither queries the WAL nor takes markerMu.
	position := max(d.position.Load(), d.starts[len(d.starts)-1].Position)
	if !d.reverted.Load() && !isBatchMissing(d.starts, position, s) {
		return nil
	}
	d.markerMu.Lock()
	defer d.markerMu.Unlock()
	if len(d.stopped.Reverts) == 0 {
		d.stopOutdated(datadir.Revert{Peer: peer, Position: s.Position})
	}
	return d.RevertError()
}

// LogReport implements stamp.Tracker.
func (d *Detector) LogReport() []byte {
	if d.reverted.Load() { // it is stopping, and must not count as a member that can vote
		return nil
	}
	d.mu.Lock()
	known := datadir.RevertEvidence{
		Peers: slices.Clone(d.peers), Commits: slices.Clone(d.commits), Fingerprints: slices.Clone(d.prints),
	}
	d.mu.Unlock()
	return d.config.Report(known)
}
