package revert

import (
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// On a multi-raft host, a forked peer can remove the group, join it again and lead it, all on the same connection. Its
// followers must not stop for the old fork. Nor may they assume that it has ended: if the peer is elected with its old
// log, they would append its entries to a different one. So they compare the fingerprints again before they decide.

// forkState is how current the evidence for a fork is.
type forkState uint8

const (
	forkProven  forkState = iota
	forkStale             // the group has since had another leader, which the peer may have rejoined
	forkPending           // the peer now leads, and the group waits for a handshake
)

// MarkForksStale is called at each tick of a group that peers can rejoin.
func (g *Group) MarkForksStale() {
	d, leader := g.detector, g.raft.Leader()
	if !d.forked.Load() || leader == 0 {
		return
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for i, f := range d.forks {
		if f.group == g.id && f.peer != leader && f.state == forkProven {
			d.forks[i].state = forkStale
		}
	}
}

// RecheckFork requests a handshake if m is from a leader with a stale fork. The caller must then drop m.
func (g *Group) RecheckFork(from raft.NodeID, m raft.Message) (pending bool) {
	d := g.detector
	if !d.forked.Load() {
		return false
	}
	if request, ok := m.(raft.AppendEntries); !ok || request.Term < g.raft.Term() {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	f := d.findFork(from, g.id)
	if f == nil || f.state == forkProven {
		return false
	}
	f.state = forkPending
	return true
}

// NeedsHandshake implements stamp.Tracker.
func (d *Detector) NeedsHandshake(peer raft.NodeID) bool {
	if !d.forked.Load() {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	return slices.ContainsFunc(d.forks, func(f fork) bool { return f.peer == peer && f.state == forkPending })
}
