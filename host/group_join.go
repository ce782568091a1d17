package host

import (
	"errors"
	"sync"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/receiver"
	"github.com/balsa-raft/balsa/host/internal/repair"
	"github.com/balsa-raft/balsa/host/internal/sender"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/raft"
)

// ErrJoined is wrapped by the error of Join for a group that the host has joined already.
var ErrJoined = errors.New("balsa: the host has already joined this group, or has not left it yet")

// Join makes the host a member of a group, and returns when the group is running. It can be called at any time from
// Open to Close, concurrently for different groups:
//
//	g, err := h.Join(id, raft.Config{Configuration: initial, ElectionTicks: 100, HeartbeatTicks: 10}, machine)
//	g.OnStop(func(err error) { ... }) // if the group stops by itself
//
// initial lists the group's initial members, the same on all of them. A host that is to be added to a running group
// leaves Configuration empty, and waits for the leader. The host itself sets ID, Incarnation, Epoch, Rand and the lease
// settings in config.
//
// The state machine is empty, unless it is Durable. Join restores it from the newest snapshot, on the caller's
// goroutine, while the other groups keep running. It then receives the entries that follow.
//
// With Config.KeepFounders the first Join of a group waits for an fsync of the WAL, which concurrent calls share. A
// later Join with an empty Configuration gets the same initial members. To drop them, Remove the group.
//
// A group that was removed from this host (Remove) can be joined again, as by a new member.
//
// An error, such as a failed restore, affects only this group. The host stops too only if the WAL has failed.
func (h *Host) Join(id raft.GroupID, config raft.Config, machine Machine) (*Group, error) {
	if err := h.registry.claim(id); err != nil {
		return nil, err
	}
	g, err := h.open(id, config, machine)
	if err != nil {
		h.registry.release(id)
		h.checkLog(err)
		return nil, directory.MarkCorrupt(err)
	}
	h.registry.add(g, h.shard)
	if g.resumed.Index > 0 {
		g.noteResumed(g.resumed) // not earlier: a failure stops the group, and the shard must know the group by then
	}
	return g, nil
}

// open creates a group from its data in the directory.
func (h *Host) open(id raft.GroupID, config raft.Config, machine Machine) (*Group, error) {
	config.ID, config.Epoch, config.Rand = h.config.ID, h.registry.epochAfter(h.config.Epoch), h.config.Rand
	config.Promise, config.Promised = raft.Nanos(h.config.Promise), raft.Nanos(h.longestPromise)
	config.Lease = raft.Nanos(h.config.Lease)
	origin := h.config.Rand.Uint64()
	for origin == 0 { // zero marks session entries
		origin = h.config.Rand.Uint64()
	}
	g := &Group{
		id: id, host: h, machine: machine, origin: origin, halted: make(chan struct{}),
		guarded: guarded{waiting: map[uint64]*Proposal{}},
	}
	g.onShard = shardSide{Group: g, readers: readers{requests: map[raft.ReadID]readRequest{}}}
	g.onApplier = applierSide{Group: g, sessions: session.NewTable()}
	g.onApplier.compaction.options = h.config.Compaction
	if m, ok := machine.(capability.Archived); ok {
		g.timeline = m.Timeline()
	}
	config.Incarnation, g.rejoin.enabled = h.Identity().Incarnation, config.UnsafeRejoin
	if err := h.history.CheckLostWrite(id); err != nil {
		return nil, errorf("%w: %w", ErrFailed, err)
	}
	_, metadataOnly := machine.(SoleKeeper)
	if err := h.repairs.RepairSnapshots(repair.Group{
		ID: id, Initial: config.Configuration, MetadataOnly: metadataOnly, Interrupted: g.joinErr,
	}); err != nil {
		return nil, err
	}
	tombstone, err := h.repairs.PrepareRejoin(id)
	if err != nil {
		return nil, err
	}
	if err := h.history.CheckDiverged(id); err != nil {
		return nil, errorf("%w: %w", ErrFailed, err)
	}
	var record []byte
	if config.Configuration, record, err = h.joinMembers(id, config.Configuration); err != nil {
		return nil, err
	}
	_, g.initialMember = config.Configuration.Member(h.config.ID)
	g.onApplier.appliedConfig = raft.AppendConfiguration(nil, config.Configuration)
	state, err := g.recover(tombstone)
	if err != nil {
		return nil, err
	}
	if err := h.repairs.NoteMembers(id); err != nil {
		return nil, err
	}
	g.sending = sender.NewGroup(id, senderGroupLink{g}, g.sole != nil, g.checkpoints)
	g.receiving = receiver.NewGroup(id, receiverGroupLink{g}, g.checkpoints)
	g.rejoined = !tombstone.IsEmpty()
	g.onShard.history = h.history.Join(id, state, &g.onShard.raft)
	if err := g.onShard.raft.Init(config, state); err != nil {
		return nil, err
	}
	if err := h.saveInitialMembers(id, record); err != nil { // last, so that a failed Join leaves no group behind
		return nil, err
	}
	if h.Replacing() {
		g.onShard.awaitReplacement()
	}
	g.onShard.startReports()
	g.onApplier.processed = state.Applied
	g.onApplier.startReplay(state)
	if !g.recovery.stateLost.Load() { // otherwise a read would be served from an empty state machine
		g.onShard.applied = state.Applied
		g.appliedIndex.Store(uint64(max(state.Applied, g.onApplier.resumeIndex)))
	}
	if !tombstone.IsEmpty() && state.IsOutgrown() && h.log.Group(id).HardState != (raft.HardState{}) {
		h.repairs.Files.RLock()
		h.repairs.DropTombstone(id)
		h.repairs.Files.RUnlock()
	} else if tombstone.Repair {
		if err := g.startFetch(state, config.Epoch); err != nil {
			return nil, err
		}
	}
	inForce := g.onShard.raft.Configuration()
	g.configuration.Store(&inForce)
	first := state.Base
	if first.Index == 0 {
		first.Configuration = config.Configuration
	}
	g.onShard.configured(first)
	g.onShard.publish()
	g.onShard.notified = notifiedStateOf(&g.status)
	return g, nil
}

// joined adds a group that was joined while the host is running. Called by the shard.
func (s *Shard) joined(g *Group) {
	s.groups = append(s.groups, g)
	if err := s.host.Err(); err != nil { // the other groups were notified already
		g.onShard.fail(err)
		return
	}
	s.host.followMembers(g, g.configuration.Load().Members)
	g.recheck() // the group may know another incarnation of a peer, or none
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
