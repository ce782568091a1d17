package host

import (
	"errors"
	"maps"
	"math"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
)

// The replacement of a lost data directory, on the other members (docs/adr/0025).

// Replacement is a call of Group.Replace.
type Replacement struct {
	ending
	member      raft.NodeID
	incarnation uint64
	ticks       int // owned by the shard
}

// Replace gives a member that has lost its data directory a new one: see raft.Raft.Replace. Call it on the leader. It
// is idempotent, and ends within an election timeout.
func (g *Group) Replace(member raft.NodeID, incarnation uint64) *Replacement {
	r := &Replacement{ending: newEnding(), member: member, incarnation: incarnation}
	g.wait(r)
	return r
}

// Done is closed when the call has ended.
func (r *Replacement) Done() <-chan struct{} { return r.done }

// Err is nil, after Done, if a committed configuration has the new incarnation. Otherwise retry.
func (r *Replacement) Err() error { return r.err }

func (r *Replacement) begin(g *Group) {
	if len(g.waiters) >= changesMax {
		r.end(ErrOverloaded)
	} else if err := g.replace(r.member, r.incarnation, false); err != nil {
		r.end(err)
	}
}

func (r *Replacement) tick(g *Group) {
	s := g.raft.Status()
	m, _ := s.Configuration.Member(r.member)
	if r.ticks++; m.Incarnation == r.incarnation && s.Configuration.Index <= s.CommitIndex {
		r.end(nil)
	} else if r.ticks >= g.raft.ElectionTicks() {
		r.end(errors.New("balsa: the replacement is not committed yet"))
	}
}

func (g *Group) replace(member raft.NodeID, incarnation uint64, lost bool) error {
	was, _ := g.raft.Configuration().Member(member)
	err := g.raft.Replace(member, incarnation, lost)
	if err == nil && was.Incarnation != incarnation {
		g.host.logger.Warn("replacing a member that has lost its data directory", "group", uint64(g.id),
			"member-id", member.Hex())
	}
	return err
}

// allHosts is the group of all hosts of balsa.OpenHost. It decides which data directory a host has, and the other
// groups follow it.
const allHosts raft.GroupID = math.MaxUint64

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
	if hosts := h.Group(allHosts); hosts != nil {
		m, _ = hosts.knownMembers().Member(peer)
		m.Incarnation = hosts.vouch.folder(m)
	}
	return m
}

// isFenced reports whether peer is a replaced host that this group knows with another data directory.
func (g *Group) isFenced(peer raft.NodeID) bool {
	incarnation := g.host.replaced.of(peer)
	return incarnation != 0 && g.id != allHosts && g.rejects(g.knownMembers(), peer, incarnation)
}

// followReplacedHosts repeats the replacements of the group of all hosts in the groups that this host leads. It needs
// no request, so it also reaches a group that was closed or had no leader at the time. It is called with each tick.
func (s *Shard) followReplacedHosts() {
	h := s.host
	if h.replaced.hosts.Load() == nil {
		return
	}
	// Without a leader the list of hosts may be older than what a group knows.
	hosts := h.Group(allHosts)
	if hosts == nil || s.ticks%uint64(1+hosts.raft.ElectionTicks()/2) != 0 || !hosts.raft.HearsLeader() {
		return
	}
	for _, m := range hosts.committed.Members {
		if m.Incarnation == 0 || h.replaced.of(m.ID) != m.Incarnation {
			continue
		}
		for _, g := range s.groups {
			if g.Err() == nil && g.raft.Leader() == h.config.ID && g.isFenced(m.ID) {
				s.activate(g)
				g.replace(m.ID, m.Incarnation, true) // after an error the next call retries
			}
		}
	}
}
