package host

import (
	"maps"
	"math"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// The replacement of a lost data directory, on the other members (docs/adr/0025).

// Replacement is a call of Group.Replace.
type Replacement struct {
	future
	member      raft.NodeID
	incarnation uint64
	ticks       int // owned by the shard
}

// Replace records a new incarnation for a member that has lost its data directory: see raft.Raft.Replace. Call it on
// the leader. It is idempotent, and completes within an election timeout.
func (g *Group) Replace(member raft.NodeID, incarnation uint64) *Replacement {
	r := &Replacement{future: newFuture(), member: member, incarnation: incarnation}
	g.wait(r)
	return r
}

// Done is closed when the call has completed.
func (r *Replacement) Done() <-chan struct{} { return r.done }

// Err is nil, after Done, if a committed configuration has the new incarnation. Otherwise retry.
func (r *Replacement) Err() error { return r.err }

// allHosts is the group of all hosts of balsa.OpenHost. It decides which data directory a host has, and the other
// groups follow it.
const allHosts raft.GroupID = math.MaxUint64

// hostsGroup returns allHosts, except in the simulator, whose first group has that role.
func (h *Host) hostsGroup() raft.GroupID { return h.discovery.Hosts }

// replacedHosts has the incarnations of the hosts that were admitted although some group rejects them. Such a group
// exchanges no messages with the host. If it rejected the connection, one group without a quorum would keep the host
// out of all others.
type replacedHosts struct {
	mu    sync.Mutex
	hosts atomic.Pointer[map[raft.NodeID]uint64] // copy-on-write; nil: none
}

// of returns the incarnation of a replaced host, or zero.
func (r *replacedHosts) of(peer raft.NodeID) uint64 {
	if hosts := r.hosts.Load(); hosts != nil {
		return (*hosts)[peer]
	}
	return 0
}

func (r *replacedHosts) set(peer raft.NodeID, incarnation uint64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.of(peer) == incarnation {
		return
	}
	next := map[raft.NodeID]uint64{}
	if hosts := r.hosts.Load(); hosts != nil {
		maps.Copy(next, *hosts)
	}
	next[peer] = incarnation
	r.hosts.Store(&next)
}

// listedHost returns a peer's entry in the group of all hosts, or the zero Member.
func (h *Host) listedHost(peer raft.NodeID) (m raft.Member) {
	if hosts := h.Group(h.hostsGroup()); hosts != nil {
		m, _ = hosts.knownMembers().Member(peer)
		m.Incarnation = hosts.confirmations.incarnationOf(m)
	}
	return m
}

// isFenced reports whether peer is a replaced host that this group knows with another data directory.
func (g *Group) isFenced(peer raft.NodeID) bool {
	incarnation := g.host.replaced.of(peer)
	return incarnation != 0 && g.id != g.host.hostsGroup() && g.rejects(g.knownMembers(), peer, incarnation)
}
