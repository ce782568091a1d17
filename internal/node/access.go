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

	first  Group // the Node, or a Host's group of all hosts
	owner  *Host // nil without a Host
	shared *shared
}

// IsHost reports whether the process is a Host.
func (a Access) IsHost() bool { return a.owner != nil }

// Node returns a group, or nil if it is not started here. Zero selects the first group, which lists the members.
func (a Access) Node(id GroupID) Group {
	if id == 0 {
		return a.first
	}
	h := a.owner
	if h == nil {
		return nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	if r := h.joined[h.numbers[id]]; r != nil {
		return r.self
	}
	return nil
}

// Groups returns the IDs of the groups that a Host runs, or should run. It needs a Host.
func (a Access) Groups() []GroupID {
	h := a.owner
	ids := h.notStarted()
	h.mu.Lock()
	defer h.mu.Unlock()
	ids = slices.AppendSeq(ids, maps.Keys(h.numbers))
	slices.Sort(ids)
	return slices.Compact(ids)
}

// Attach sets the observer of the process, unless it has one. It returns the one that is set.
func (a Access) Attach(o Observer) Observer {
	a.shared.observer.CompareAndSwap(nil, &o)
	return *a.shared.observer.Load()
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
	a := Access{Process: n.runtime, RTT: n.config.rtt(), first: n, shared: n.shared}
	if n.config.FS == vfs.OS() {
		a.Dir = n.config.Dir
	}
	return a
}

func (h *Host) access() Access {
	a := h.hosts.access()
	a.owner = h
	return a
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
