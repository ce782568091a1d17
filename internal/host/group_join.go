package host

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/receiver"
	"github.com/balsa-raft/balsa/internal/host/repair"
	"github.com/balsa-raft/balsa/internal/host/sender"
	"github.com/balsa-raft/balsa/internal/host/session"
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
// With Config.KeepInitialMembers the first Join of a group waits for an fsync of the WAL, which concurrent calls share.
// A later Join with an empty Configuration gets the same initial members. To drop them, Remove the group.
//
// A group that was removed from this host (Remove) can be joined again, as by a new member.
//
// An error, such as a failed restore, affects only this group. The host stops too only if the WAL has failed.
func (h *Host) Join(id raft.GroupID, config raft.Config, machine Machine) (*Group, error) {
	if err := h.registry.claim(id); err != nil {
		return nil, err
	}
	j := h.newJoining(id, config, machine)
	if err := j.open(); err != nil {
		h.registry.release(id)
		h.checkLog(err)
		return nil, directory.MarkCorrupt(err)
	}
	g, resumed := j.group, j.applier.resumed
	h.discovery.Started(id)
	h.registry.add(j.shard, h.shard)
	if resumed.Index > 0 {
		g.noteResumed(resumed) // not earlier: a failure stops the group, and the shard must know the group by then
	}
	return g, nil
}

// joining is a group that Join recovers. This is the only place with the state of several parts, none of which knows
// the group yet.
type joining struct {
	host    *Host
	config  raft.Config
	group   *Group
	shard   *shardGroup
	applier *applierGroup
}

func (h *Host) newJoining(id raft.GroupID, config raft.Config, machine Machine) *joining {
	config.ID, config.Epoch, config.Rand = h.config.ID, h.registry.epochAfter(h.config.Epoch), h.config.Rand
	config.Promise, config.Promised = raft.Nanos(h.config.Promise), raft.Nanos(h.longestPromise)
	config.Lease, config.Incarnation = raft.Nanos(h.config.Lease), h.Identity().Incarnation

	g := &Group{id: id, host: h, halted: make(chan struct{}), guarded: guarded{waiting: map[uint64]*Proposal{}}}
	for g.origin == 0 { // zero marks session entries
		g.origin = h.config.Rand.Uint64()
	}
	m := newStateMachine(machine)
	g.timeline = m.features.Timeline
	shard := &shardGroup{
		id: id, host: h, shared: g, readers: readers{requests: map[raft.ReadID]readRequest{}},
		digests: digestCheck{digests: &g.digests}, rejoin: unsafeRejoin{enabled: config.UnsafeRejoin},
	}
	shard.logObserver = newLogObserver(m.features.ObserveLog)
	applier := &applierGroup{
		id: id, host: h, shared: g, stateMachine: m, sessions: session.NewTable(),
		compaction: compaction{options: &h.config.Compaction, status: &g.snapshots},
	}
	return &joining{host: h, config: config, group: g, shard: shard, applier: applier}
}

// open recovers the group from its data in the directory.
func (j *joining) open() error {
	h, g := j.host, j.group
	tombstone, err := j.prepareFiles()
	if err != nil {
		return err
	}
	initial, record, err := h.joinMembers(g.id, j.config.Configuration)
	if err != nil {
		return err
	}
	j.config.Configuration, j.applier.appliedConfig = initial, raft.AppendConfiguration(nil, initial)
	_, g.initialMember = initial.Member(h.config.ID)
	g.rejoined = !tombstone.IsEmpty()

	state, err := j.applier.recover(tombstone)
	if err != nil {
		return err
	}
	if err := h.repairs.NoteMembers(g.id); err != nil {
		return err
	}
	g.starting.Store(h.config.Resume.AwaitVoters && state.Last > 0)
	// A crash after Remove may have left revert evidence. A repair keeps it, to detect a leader that lacks the lost
	// entries.
	if state.Last == 0 && !tombstone.Repair {
		h.reverts.Forget(g.id)
	}
	j.shard.reverts = h.reverts.Join(g.id, state, h.log, &j.shard.raft)
	j.recoverCommit(&state)
	if err := j.shard.raft.Init(j.config, state); err != nil {
		return err
	}
	//mutant:earlier failed-join-leaves-a-group
	if err := h.saveInitialMembers(g.id, record); err != nil { // last, so that a failed Join leaves no group behind
		return err
	}
	//mutant:false replacement-votes
	if h.Replacing() {
		j.shard.awaitReplacement()
	}
	j.previewLog(state)
	j.startParts(state)
	if err := j.continueRepair(tombstone, state); err != nil {
		return err
	}
	j.publish(state)
	return nil
}

// prepareFiles repairs the group's snapshots, and returns its tombstone. It fails if the group must not run again.
func (j *joining) prepareFiles() (tombstone directory.Tombstone, err error) {
	h, id := j.host, j.group.id
	if err := h.reverts.CheckLostWrite(id); err != nil {
		return tombstone, errorf("%w: %w", ErrFailed, err)
	}
	group := repair.Group{ID: id, Initial: j.config.Configuration, Interrupted: j.applier.joinErr}
	group.MetadataOnly = j.applier.features.KeepsAlone != nil
	//mutant:later 2 tombstone-read-before-the-repair
	if err := h.repairs.RepairSnapshots(group); err != nil {
		return tombstone, err
	}
	tombstone, err = h.repairs.PrepareRejoin(id)
	if err != nil {
		return tombstone, err
	}
	if err := h.reverts.CheckDiverged(id); err != nil {
		return tombstone, errorf("%w: %w", ErrFailed, err)
	}
	return tombstone, nil
}

// startParts gives each part its state, once the state machine is restored.
func (j *joining) startParts(state raft.LogState) {
	h, g, a, f := j.host, j.group, j.applier, &j.applier.features
	g.applier = a
	g.snapshotter = &snapshotterGroup{host: h, durable: f.Durable, hasCheckpoints: f.Checkpoints != nil}
	g.sending = sender.NewGroup(g.id, senderGroupLink{g}, f.KeepsAlone != nil, f.Checkpoints)
	g.receiving = receiver.NewGroup(g.id, receiverGroupLink{g}, f.Checkpoints)

	j.shard.restores.isDurable = f.Durable != nil
	j.shard.report = raft.MachineReport{CommandVersion: a.startVersions()}
	j.shard.reportMachine()
	a.processed = state.Applied
	a.startReplay(state)
	if !g.recovery.stateLost.Load() { // otherwise a read would be served from an empty state machine
		j.shard.applied = state.Applied
		g.appliedIndex.Store(uint64(max(state.Applied, a.resumeIndex)))
	}
}

// continueRepair drops a tombstone that the WAL has made obsolete, or starts to fetch the entries that a repair has
// lost.
func (j *joining) continueRepair(tombstone directory.Tombstone, state raft.LogState) error {
	h, id := j.host, j.group.id
	//mutant:replace h.log.Group(id).HardState state.HardState tombstones-vote-taken-for-the-wals
	walHasVote := h.log.Group(id).HardState != (raft.HardState{})
	//mutant:true 3 tombstone-dropped-with-vote
	if j.group.rejoined && state.IsOutgrown() && walHasVote {
		h.repairs.Files.RLock()
		defer h.repairs.Files.RUnlock()
		h.repairs.DropTombstone(id)
		return nil
	}
	if tombstone.Repair {
		return j.shard.startFetch(state, j.config.Epoch, j.applier.resumeIndex)
	}
	return nil
}

// publish makes the recovered configuration and status visible.
func (j *joining) publish(state raft.LogState) {
	inForce := j.shard.raft.Configuration()
	j.group.configuration.Store(&inForce)
	first := state.Base
	if first.Index == 0 {
		first.Configuration = j.config.Configuration
	}
	j.shard.configured(first)
	j.shard.publish()
	j.shard.notified = notifiedStateOf(&j.group.status)
}
