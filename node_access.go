package balsa

import (
	"maps"
	"slices"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

type accessible interface{ access() node.Access }

var (
	_ accessible = (*Node[nothing, nothing])(nil)
	_ accessible = (*Host)(nil)
)

// Access is for package admin. It accepts a Node, a Host, and a type that embeds one of them.
func (internalFuncs) Access(v any) (_ node.Access, ok bool) {
	a, ok := v.(accessible)
	if !ok {
		return node.Access{}, false
	}
	return a.access(), true
}

func (n *Node[C, R]) access() node.Access {
	if n.owner != nil {
		a := n.owner.access()
		a.Group = idOf(n.number)
		return a
	}
	a := node.Access{Process: n.runtime, Attach: n.attach}
	if n.config.FS == vfs.OS() {
		a.Dir = n.config.Dir
	}
	a.Node = func(id GroupID) any {
		if id != 0 {
			return nil
		}
		return n
	}
	return a
}

func (h *Host) access() node.Access {
	a := h.hosts.access()
	a.Node = func(id GroupID) any {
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

func (p *process) attach(o node.Observer) node.Observer {
	p.observer.CompareAndSwap(nil, &o)
	return *p.observer.Load()
}

func (p *process) observeLeader(group raft.GroupID, n host.Notice) {
	if o := p.observer.Load(); o != nil && group == node.SoleGroup && n.Kind == host.NoticeLeader {
		(*o).ObserveLeader(n.Term, n.Leader)
	}
}

func (p *process) observeTransfer(term Term) {
	if o := p.observer.Load(); o != nil && !p.config.manyGroups {
		(*o).ObserveTransfer(term)
	}
}
