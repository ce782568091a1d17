package cluster

import (
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/sim/record"
)

// When a connection is established, each side asks its host whether the peer has the right data directory (Host.Admit).
// It asks again only when the host calls host.Transport's Recheck. Without that call a connection stays open, whatever
// the host has learned since.

// connection is a one-way connection from one process and its data directory to another.
type connection struct {
	from, to       int // process incarnations; zero if there is no connection
	fromDir, toDir uint64
}

// Joins reports whether the connection is between the current processes of the two members.
func (c *connection) Joins(from, to *Member) bool {
	return c.to != 0 && from.Up && to.Up && c.from == from.Incarnation && c.to == to.Incarnation
}

// admits reports whether a packet sent from the given data directory is admitted, over the existing connection or a new
// one.
func (n *Network) admits(from, to *Member, dir uint64) bool {
	c := &n.Link(from.ID, to.ID).Connection
	if c.Joins(from, to) && c.fromDir == dir && !to.needsHandshake(from) {
		return true
	}
	if !n.handshake(from, to, dir) {
		return false
	}
	if from.Up && from.Identity.Incarnation == dir {
		if !from.verifies(to) || !to.verifies(from) {
			return false
		}
		*c = connection{from.Incarnation, to.Incarnation, dir, to.Identity.Incarnation}
	}
	return true
}

// handshake simulates both sides of a new connection. It reports whether each admits the other's data directory.
func (n *Network) handshake(from, to *Member, incarnation uint64) bool {
	if err := to.Host.Admit(from.ID, incarnation); err != nil {
		n.W.ReachIf(record.OldRejected, from.Shelf != nil)
		if from.Up && from.Identity.Incarnation == incarnation {
			from.Host.Rejected(to.ID, wire.WrongIncarnation, err.Error())
			from.Wake()
		}
		return false
	}
	cfg := to.Group.Configuration()
	known, _ := cfg.Member(from.ID)
	self, _ := cfg.Member(to.ID)
	another := known.Incarnation != 0 && known.Incarnation != incarnation
	n.W.ReachIf(record.LeaderLetIn, another && self.Incarnation == to.Identity.Incarnation && from == n.W.Leader())
	return !from.Up || from.Host.Admit(to.ID, to.Identity.Incarnation) == nil
}

// recheck closes a member's connections to peers that its host now rejects.
func (n *Network) recheck(m *Member) {
	for _, o := range n.W.Members {
		if o == m {
			continue
		}
		if c := &n.Link(o.ID, m.ID).Connection; c.Joins(o, m) && m.Host.Admit(o.ID, c.fromDir) != nil {
			*c = connection{}
		}
		if c := &n.Link(m.ID, o.ID).Connection; c.Joins(m, o) && m.Host.Admit(o.ID, c.toDir) != nil {
			*c = connection{}
		}
	}
}
