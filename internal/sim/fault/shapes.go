package fault

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/sim/cluster"
	"github.com/balsa-raft/balsa/internal/sim/loop"
	"github.com/balsa-raft/balsa/internal/sim/plan"
	"github.com/balsa-raft/balsa/raft"
)

// Shape is a network topology: it says which links are up. A member can always reach itself.
//
// The shapes in this file are partial partitions: two members that cannot reach each other may both reach a third.
// Algorithms that are correct under complete partitions have failed under these.
type Shape struct {
	Name  string
	Whole func(from, to raft.NodeID) bool
}

// Bridge returns two halves that cannot reach each other, and a hub that is connected to both.
func Bridge(w *cluster.World, hub *cluster.Member) Shape {
	half, n := make(map[raft.NodeID]int), 0
	for _, o := range shuffled(w) {
		if o != hub {
			half[o.ID] = n & 1
			n++
		}
	}
	return Shape{fmt.Sprintf("a bridge over n%d", hub.ID), func(a, b raft.NodeID) bool {
		return a == hub.ID || b == hub.ID || half[a] == half[b]
	}}
}

// Star returns a shape in which members are connected only to the hub.
func Star(w *cluster.World, hub *cluster.Member) Shape {
	return Shape{fmt.Sprintf("a star around n%d", hub.ID), func(a, b raft.NodeID) bool {
		return a == hub.ID || b == hub.ID
	}}
}

// Ring returns a shape in which members are connected only to their neighbors in a circle: one on each side, or so many
// that each member reaches a different majority. The ring may have a gap. It may also be one-way, so that each member
// hears only its predecessors.
func Ring(w *cluster.World) Shape {
	position := make(map[raft.NodeID]int)
	for n, o := range shuffled(w) {
		if o.Standing == cluster.IsMember { // servers that were never started are not in it
			position[o.ID] = n
		}
	}
	n := len(position)
	reach := loop.Pick(w.Rand, 1, 1, (n/2+1)/2)
	open, oneWay := n <= 3 || w.Chance(300), w.Chance(200)
	name := fmt.Sprintf("a ring, %d to either side, open: %v, one way: %v", reach, open, oneWay)
	return Shape{name, func(from, to raft.NodeID) bool {
		a, inA := position[from]
		b, inB := position[to]
		if !inA || !inB {
			return false
		}
		distance := b - a
		if !open {
			distance = (distance+n+n/2)%n - n/2
		}
		return distance >= -reach && distance <= reach && !(oneWay && distance < 0)
	}}
}

// shuffled returns all servers in random order, members first.
func shuffled(w *cluster.World) []*cluster.Member {
	of := make([]*cluster.Member, 0, len(w.Members))
	for _, standing := range []bool{true, false} {
		for _, i := range w.Rand.Perm(len(w.Members)) {
			if m := w.Members[i]; (m.Standing == cluster.IsMember) == standing {
				of = append(of, m)
			}
		}
	}
	return of
}

// Take applies a shape to a network: it cuts the links that are down in the shape, and heals all others.
func Take(n *cluster.Network, s Shape) {
	for _, m := range n.W.Members {
		for _, o := range n.W.Members {
			n.Link(m.ID, o.ID).Cut = m != o && !s.Whole(m.ID, o.ID)
		}
	}
}

func applyTemporarily(w *cluster.World, s Shape) {
	w.Logf("the network is %s", s.Name)
	Take(w.Network, s)
	mendLater(w)
}

// injectBridge splits the members into two halves, with m as the only bridge. m may soon be notified that the leader is
// unreachable, so that it helps elect a new leader that the old one does not hear of.
func injectBridge(w *cluster.World, m *cluster.Member) {
	w.Strikes(plan.FaultBridge, nil)
	applyTemporarily(w, Bridge(w, m))
	w.After(loop.Between(w.Rand, 0, 2*w.Knobs.ElectionTimeout()), func() {
		if leader := w.Leader(); w.Chaos && leader != nil && leader != m && w.Chance(500) {
			w.Network.Rumour(m, leader.ID)
			probeStaleLeader(w, leader, w.Knobs.ElectionTimeout()/4)
		}
	})
}

// injectRing connects members only to their neighbors in a ring.
func injectRing(w *cluster.World, _ *cluster.Member) {
	w.Strikes(plan.FaultRing, nil)
	applyTemporarily(w, Ring(w))
}
