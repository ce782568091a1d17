package host

import (
	"errors"
	"sync"

	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/raft"
)

// ErrJoined is wrapped by the error of Join for a group that the host has joined already.
var ErrJoined = errors.New("balsa: the host has already joined this group, or has not left it yet")

// Join makes the host a member of a group, and returns when the group is running. It can be called at any time from
// Open to Close, by any goroutine, and by several at once for different groups:
//
//	g, err := h.Join(id, raft.Config{Configuration: founders, ElectionTicks: 100, HeartbeatTicks: 10}, machine)
//	g.OnStop(func(err error) { ... }) // if the group stops by itself
//
// Founders are the members that the group begins with, the same on all of them. A host that is to be added to a running
// group leaves Configuration empty, and waits for the leader. In config the host itself sets ID, Incarnation, Epoch,
// Rand, and what is about leases.
//
// The machine is empty, unless it is Durable. Join restores it from the newest snapshot, in the caller's goroutine,
// while the other groups go on. After that the machine is given the entries that follow.
//
// With Config.KeepFounders the first Join of a group waits for an fsync of the WAL, which concurrent calls share. A
// later Join with an empty Configuration gets the same founders. To drop them, Remove the group.
//
// A group that was removed from this host (Remove) can be joined again, as by a new member.
//
// An error is mostly about this group alone, such as that the machine could not be restored. Only if the log itself has
// failed does the host stop, too.
func (h *Host) Join(id raft.GroupID, config raft.Config, machine Machine) (*Group, error) {
	if err := h.directory.claim(id); err != nil {
		return nil, err
	}
	g, err := h.open(id, config, machine)
	if err != nil {
		h.directory.giveUp(id)
		h.checkLog(err)
		return nil, err
	}
	h.directory.enter(g, h.shard)
	if g.resumed.Index > 0 {
		g.continues(g.resumed) // now, because a failure stops the group, which the shard must know for that
	}
	return g, nil
}

// open makes a group of what the data folder has of it.
func (h *Host) open(id raft.GroupID, config raft.Config, machine Machine) (*Group, error) {
	config.ID, config.Epoch, config.Rand = h.config.ID, h.directory.epochAfter(h.config.Epoch), h.config.Rand
	config.Promise, config.Promised = raft.Nanos(h.config.Promise), raft.Nanos(h.promised)
	config.Lease = raft.Nanos(h.config.Lease)
	origin := h.config.Rand.Uint64()
	for origin == 0 { // zero marks entries that concern sessions
		origin = h.config.Rand.Uint64()
	}
	g := &Group{
		id: id, host: h, machine: machine, origin: origin, halted: make(chan struct{}),
		shardSide:   shardSide{readers: readers{asked: map[raft.ReadID]asked{}}},
		applierSide: applierSide{sessions: session.NewTable(), compaction: compaction{options: h.config.Compaction}},
		guarded:     guarded{waiting: map[uint64]*Proposal{}},
	}
	config.Incarnation = h.identity.Incarnation
	former, err := h.comeBack(id)
	if err != nil {
		return nil, err
	}
	var record []byte
	if config.Configuration, record, err = h.groupFounders(id, config.Configuration); err != nil {
		return nil, err
	}
	_, g.began = config.Configuration.Member(h.config.ID)
	g.machineAt = raft.AppendConfiguration(nil, config.Configuration)
	state, err := g.recover(former)
	if err != nil {
		return nil, err
	}
	state.Former = former.Former
	g.cameBack = !former.isEmpty()
	if err := g.raft.Init(config, state); err != nil {
		return nil, err
	}
	if err := h.saveFounders(id, record); err != nil { // last, so that a Join that fails leaves no group
		return nil, err
	}
	g.startReports()
	g.taken = state.Applied
	g.awaitExecution(state)
	if !g.refill.lacks.Load() { // otherwise a read would be answered from an empty machine
		g.applied = state.Applied
		g.executed.Store(uint64(max(state.Applied, g.kept)))
	}
	if !former.isEmpty() && state.IsOutgrown() && h.log.Group(id).HardState != (raft.HardState{}) {
		h.outgrown(id)
	}
	inForce := g.raft.Configuration()
	g.configuration.Store(&inForce)
	first := state.Base
	if first.Index == 0 {
		first.Configuration = config.Configuration
	}
	g.configured(first)
	g.publish()
	g.outline = outlineOf(&g.status)
	return g, nil
}

// joined takes in a group that was joined while the host is running. Called by the shard.
func (s *Shard) joined(g *Group) {
	s.groups = append(s.groups, g)
	if err := s.host.Err(); err != nil { // the groups that were there have been told
		g.fail(err)
		return
	}
	s.host.followMembers(g, g.configuration.Load().Members)
	g.recheck() // the group may know another data folder of a peer, or lack the one that it has
}

// sharedRand lets several goroutines use one source of randomness: the shard's, and those that join groups.
type sharedRand struct {
	mu   sync.Mutex
	rand Rand
}

// IntN implements Rand.
func (r *sharedRand) IntN(n int) int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rand.IntN(n)
}

// Uint64 implements Rand.
func (r *sharedRand) Uint64() uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.rand.Uint64()
}
