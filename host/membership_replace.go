package host

import (
	"context"
	"errors"
	"maps"
	"math"
	"path"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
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

func (r *Replacement) start(g *shardGroup) {
	if len(g.waiters) >= changesMax {
		r.complete(ErrOverloaded)
	} else if err := g.replace(r.member, r.incarnation, false); err != nil {
		r.complete(err)
	}
}

func (r *Replacement) tick(g *shardGroup) {
	s := g.raft.Status()
	m, _ := s.Configuration.Member(r.member)
	r.ticks++
	if m.Incarnation == r.incarnation && s.Configuration.Index <= s.CommitIndex {
		r.complete(nil)
	} else if r.ticks >= g.raft.ElectionTicks() {
		r.complete(errors.New("balsa: the replacement is not committed yet"))
	}
}

func (g *shardGroup) replace(member raft.NodeID, incarnation uint64, lost bool) error {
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
		m.Incarnation = hosts.confirmations.incarnationOf(m)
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
	hosts := s.byHandle[h.Group(allHosts)]
	if hosts == nil || s.ticks%uint64(1+hosts.raft.ElectionTicks()/2) != 0 ||
		!hosts.raft.HearsLeader() {
		return
	}
	for _, m := range hosts.committed.Members {
		if m.Incarnation == 0 || h.replaced.of(m.ID) != m.Incarnation {
			continue
		}
		for _, g := range s.groups {
			if g.shared.Err() == nil && g.raft.Leader() == h.config.ID && g.shared.isFenced(m.ID) {
				s.activate(g)
				g.replace(m.ID, m.Incarnation, true) // after an error the next call retries
			}
		}
	}
}

// The replacement of a lost data directory, on the member that has lost it (docs/adr/0025).

// Replacing reports whether this data directory is to replace one that the member has lost. Meanwhile the member does
// not act as an initial member of any group.
func (h *Host) Replacing() bool { return h.replacing.Load() }

// SetReplacing durably sets what Replacing returns. Set it before the first Join, or once Replacing is true. Clear it
// when a committed configuration in the local log records this directory.
func (h *Host) SetReplacing(replacing bool) error {
	marker := path.Join(h.config.Dir, datadir.ReplacingName)
	if err := datadir.SetMarker(h.config.FS, marker, replacing); err != nil {
		return errorf("balsa: write to the data directory: %w", err)
	}
	h.replacing.Store(replacing)
	return nil
}

// isInitialMember reports whether a configured member with this member's ID and no incarnation is this member.
func (g *Group) isInitialMember() bool { return g.initialMember && !g.replacement.Load() }

// awaitReplacement keeps this member from bootstrapping the group a second time.
func (g *shardGroup) awaitReplacement() {
	if !g.shared.replacement.Swap(true) {
		g.raft.AwaitReplacement()
	}
}

// bootstrapped is stored instead of the initial members for a group that is known to exist: see Expect.
var bootstrapped = raft.Configuration{Change: 1}

// Expect durably records that a group exists and lists this host, which has lost the group's data. The group is then in
// Stored, and Join ignores its initial members. It needs Config.KeepFounders.
func (h *Host) Expect(id raft.GroupID) error {
	stored, _, err := directory.KeptFounders(h.log, id)
	if err != nil || id >= directory.FoundersIDs {
		return err
	}
	if h.hasEntries(id) || stored.Change == bootstrapped.Change { // it is known to exist already
		return nil
	}
	err = h.saveInitialMembers(id, directory.FoundersRecord(id, bootstrapped))
	h.checkLog(err)
	return err
}

// Discard makes dir an empty data directory with the identity id, for which Replacing is true. It locks dir, calls
// await, and changes nothing if that fails. The previous contents replace those of the subdirectory corrupt/replaced.
// After a crash the directory is unchanged, complete, or rejected with ErrReplaced.
func Discard(fsys vfs.FS, dir string, id Identity, await func() error) error {
	return datadir.Replace(context.Background(), fsys, dir, datadir.Identity(id), await)
}
