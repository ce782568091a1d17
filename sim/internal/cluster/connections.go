package cluster

import (
	"github.com/balsa-raft/balsa/sim/record"
	"github.com/balsa-raft/balsa/wire"
)

// When a connection is made, each side asks its host whether the right data directory is at the other end
// (Host.Admit). After that it asks only when its host says so (host.Transport's Recheck). So a connection that
// nobody asks about again stays, whatever has become known since.

// connection is the one over which a member sends to another: from one process and its data directory to another.
type connection struct {
	from, to             int // incarnations of the processes; zero: there is no connection
	folderFrom, folderTo uint64
}

// Joins reports whether the connection is between the processes that the two members run now.
func (c *connection) Joins(from, to *Member) bool {
	return c.to != 0 && from.Up && to.Up && c.from == from.Incarnation && c.to == to.Incarnation
}

// admits reports whether a packet that was sent from a data directory is let in: over the connection that there is,
// or over one that is made for it.
func (n *Network) admits(from, to *Member, folder uint64) bool {
	c := &n.Link(from.ID, to.ID).Connection
	if c.Joins(from, to) && c.folderFrom == folder {
		return true
	}
	if !n.asks(from, to, folder) {
		return false
	}
	if from.Up && from.Identity.Incarnation == folder {
		if !from.verifies(to) || !to.verifies(from) {
			return false
		}
		*c = connection{from.Incarnation, to.Incarnation, folder, to.Identity.Incarnation}
	}
	return true
}

// asks does what both sides do when a connection is made. It reports whether each admits the other one's data
// directory.
func (n *Network) asks(from, to *Member, incarnation uint64) bool {
	if err := to.Host.Admit(from.ID, incarnation); err != nil {
		n.W.ReachIf(record.OldRefused, from.Shelf != nil)
		if from.Up && from.Identity.Incarnation == incarnation {
			from.Host.Refused(to.ID, wire.WrongIncarnation, err.Error())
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

// recheck ends the connections of a member whose other end its host rejects now.
func (n *Network) recheck(m *Member) {
	for _, o := range n.W.Members {
		if o == m {
			continue
		}
		if c := &n.Link(o.ID, m.ID).Connection; c.Joins(o, m) && m.Host.Admit(o.ID, c.folderFrom) != nil {
			*c = connection{}
		}
		if c := &n.Link(m.ID, o.ID).Connection; c.Joins(m, o) && m.Host.Admit(o.ID, c.folderTo) != nil {
			*c = connection{}
		}
	}
}
