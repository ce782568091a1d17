package node

import (
	"context"
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// Handle is a Node or a Host of this package or of package balsa, or a type that embeds one. No other type can
// implement it.
type Handle interface{ open() Access }

// accessor implements Handle. It is an embedded field, because the types of package balsa do not inherit methods.
type accessor func() Access

func (a accessor) open() Access { return a() }

// AccessOf returns what package admin needs of a Node or a Host.
func AccessOf(h Handle) Access { return h.open() }

// Access leads to the groups of a process, whatever their command and result types.
type Access struct {
	*process.Process
	Dir   string  // the data directory; empty unless it is on the operating system's file system
	Group GroupID // the ID of the Node's group, if that is one of a Host's
	RTT   rtt.Estimate

	// Node returns nil if the group is not started here. Zero selects the first group.
	Node func(id GroupID) Group
	// Groups returns the IDs of the groups that a Host runs, or should run. It is nil without a Host.
	Groups func() []GroupID
	// Attach sets the observer of the process, unless it has one. It returns the one that is set.
	Attach func(Observer) Observer
}

// Group is a Node, whatever its command and result types.
type Group interface {
	Status() Status
	Connections() []Connection
	Err() error
	Read(context.Context, host.Level) (Index, error)
	ChangeMembers(context.Context, Change) error
	RemoveMember(context.Context, NodeID) error
	TransferLeadership(context.Context, NodeID) error
}

// Observer learns of the elections of process.SoleGroup. Its methods must not block.
type Observer interface {
	ObserveLeader(Term, NodeID)
	// ObserveTransfer is called on a voter when a leadership transfer starts a term.
	ObserveTransfer(Term)
}

func (n *Node[C, R]) access() Access {
	if n.owner != nil {
		a := n.owner.access()
		a.Group = idOf(n.number)
		return a
	}
	a := Access{Process: n.runtime, RTT: n.config.rtt(), Attach: n.attach}
	if n.config.FS == vfs.OS() {
		a.Dir = n.config.Dir
	}
	a.Node = func(id GroupID) Group {
		if id != 0 {
			return nil
		}
		return n
	}
	return a
}

func (h *Host) access() Access {
	a := h.hosts.access()
	a.Node = func(id GroupID) Group {
		if id == 0 {
			return h.hosts
		}
		h.mu.Lock()
		defer h.mu.Unlock()
		if r := h.joined[h.numbers[id]]; r != nil {
			return r.self
		}
		return nil
	}
	a.Groups = func() []GroupID {
		ids := h.notStarted()
		h.mu.Lock()
		defer h.mu.Unlock()
		ids = slices.AppendSeq(ids, maps.Keys(h.numbers))
		slices.Sort(ids)
		return slices.Compact(ids)
	}
	return a
}

func (p *shared) attach(o Observer) Observer {
	p.observer.CompareAndSwap(nil, &o)
	return *p.observer.Load()
}

func (p *shared) observeLeader(group raft.GroupID, n host.Notice) {
	if o := p.observer.Load(); o != nil && group == process.SoleGroup && n.Kind == host.NoticeLeader {
		(*o).ObserveLeader(n.Term, n.Leader)
	}
}

func (p *shared) observeTransfer(term Term) {
	if p.config.OnTransfer != nil {
		p.config.OnTransfer(term)
	}
	if o := p.observer.Load(); o != nil && !p.config.manyGroups {
		(*o).ObserveTransfer(term)
	}
}
