package history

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
	y, leader := g.history, g.raft.Leader()
	if !y.forked.Load() || leader == 0 {
		return
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	for i, f := range y.forks {
		if f.group == g.id && f.peer != leader && f.state == forkProven {
			y.forks[i].state = forkStale
		}
	}
}

// RecheckFork requests a handshake if m is from a leader with a stale fork. The caller must then drop m.
func (g *Group) RecheckFork(from raft.NodeID, m raft.Message) (pending bool) {
	y := g.history
	if !y.forked.Load() {
		return false
	}
	if request, ok := m.(raft.AppendEntries); !ok || request.Term < g.raft.Term() {
		return false
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	f := y.findFork(from, g.id)
	if f == nil || f.state == forkProven {
		return false
	}
	f.state = forkPending
	return true
}

// NeedsHandshake implements stamp.Tracker.
func (y *History) NeedsHandshake(peer raft.NodeID) bool {
	if !y.forked.Load() {
		return false
	}
	y.mu.Lock()
	defer y.mu.Unlock()
	return slices.ContainsFunc(y.forks, func(f fork) bool { return f.peer == peer && f.state == forkPending })
}
