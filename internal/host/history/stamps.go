package history

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/raft"
)

// Advance records the WAL's position after a durable batch.
func (y *History) Advance(position uint64) { y.position.Store(position) }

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
func (y *History) Latest() stamp.Stamp {
	start := y.starts[len(y.starts)-1]
	if position := y.position.Load(); position > start.Position {
		return stamp.Stamp{Position: position, Start: start.ID}
	}
	return stamp.Stamp{}
}

// Record implements stamp.Tracker.
func (y *History) Record(peer raft.NodeID, incarnation uint64, s stamp.Stamp) {
	y.mu.Lock()
	defer y.mu.Unlock()
	p := y.find(peer, incarnation)
	if p == nil {
		kept := y.peers[max(0, len(y.peers)+1-peerStampsMax):]
		y.peers = append(kept, datadir.PeerStamp{Peer: peer, Incarnation: incarnation})
		p = &y.peers[len(y.peers)-1]
	}
	if s.Position > p.Position {
		p.Stamp, y.dirty = s, true
	}
}

// Recorded implements stamp.Tracker.
func (y *History) Recorded(peer raft.NodeID, incarnation uint64) stamp.Stamp {
	y.mu.Lock()
	defer y.mu.Unlock()
	if p := y.find(peer, incarnation); p != nil {
		return p.Stamp
	}
	return stamp.Stamp{}
}

func (y *History) find(peer raft.NodeID, incarnation uint64) *datadir.PeerStamp {
	for i := range y.peers {
		if p := &y.peers[i]; p.Peer == peer && p.Incarnation == incarnation {
			return p
		}
	}
	return nil
}

// Verify implements stamp.Tracker.
func (y *History) Verify(peer raft.NodeID, s stamp.Stamp) error {
	// A handshake that passes must not wait for a stalled disk, so it neither queries the WAL nor takes markerMu.
	position := max(y.position.Load(), y.starts[len(y.starts)-1].Position)
	if !y.reverted.Load() && !isBatchMissing(y.starts, position, s) {
		return nil
	}
	y.markerMu.Lock()
	defer y.markerMu.Unlock()
	if len(y.stopped.Reverts) == 0 {
		y.stopOutdated(datadir.Revert{Peer: peer, Position: s.Position})
	}
	return y.RevertError()
}

// LogReport implements stamp.Tracker.
func (y *History) LogReport() []byte {
	if y.reverted.Load() { // it is stopping, and must not count as a member that can vote
		return nil
	}
	y.mu.Lock()
	known := datadir.History{
		Peers: slices.Clone(y.peers), Commits: slices.Clone(y.commits), Fingerprints: slices.Clone(y.prints),
	}
	y.mu.Unlock()
	return y.config.Report(known)
}
