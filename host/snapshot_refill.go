package host

import (
	"errors"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wire"
)

// A state machine that has lost the only local copy of its state gets a full snapshot from the leader.
//
// The member still has its log, term and vote, so it keeps voting and appending. Only its state machine applies nothing
// until the snapshot arrives. That is at or after the member's own metadata-only snapshot. The host then processes the
// entries up to there itself, as at a start, and passes the later ones to the state machine.
//
// Such a member serves no client, so the core keeps leadership away from it (raft/machine.go). If it leads anyway,
// because no voter has state, it gets the snapshot from a learner.

// refill tracks the recovery of a state machine that has lost its state. Its values are atomic.
type refill struct {
	lacks atomic.Bool // there is no state; set before the start, and cleared by the applier
	comes atomic.Bool // a snapshot for it is here; set by the receiver, and cleared by the applier if it is too old

	// Owned by the shard.
	least raft.Index // the snapshot must be of this entry, or of a later one
	ticks int        // since the leader was last asked
}

// lose records that the state machine has lost what it had at a metadata-only snapshot.
func (g *Group) lose(newest snapshot.Meta) {
	g.refill.lacks.Store(true)
	g.refill.least = newest.Index
}

// checkOthers returns an error if the state is lost, and there is no other member that could have it.
func (g *Group) checkOthers(s *raft.LogState) error {
	if !g.refill.lacks.Load() {
		return nil
	}
	members := s.Base.Configuration.Members
	if n := len(s.Configurations); n > 0 {
		members = s.Configurations[n-1].Configuration.Members
	}
	lost := ErrStateLost
	if d, ok := g.machine.(interface{ Diagnosis() string }); ok && d.Diagnosis() != "" { // it names a file
		lost = errorf("%w (%s)", lost, d.Diagnosis())
	}
	if !slices.ContainsFunc(members, func(m raft.Member) bool { return m.ID != g.host.config.ID }) {
		return errorf("balsa: %s: %w, and there is no other member: put the state machine's files back, or "+
			"restore a backup", g.host.config.Dir, lost)
	}
	g.host.logger.Error("the state machine has lost its state, and applies nothing until it has received a snapshot",
		"group", uint64(g.id), "had", uint64(g.refill.least), "error", lost)
	return nil
}

// askForState periodically requests a snapshot while the state is lost. Called by the shard at each tick.
func (g *Group) askForState() {
	r := &g.refill
	if !r.lacks.Load() || r.comes.Load() {
		return
	}
	if r.ticks++; r.ticks < g.raft.ElectionTicks() {
		return
	}
	r.ticks = 0
	holder := g.raft.Leader()
	if holder == g.host.config.ID {
		holder = g.raft.StateHolder(r.least)
	}
	if holder != 0 {
		// An unsolicited reply, with the lowest index that is wanted. 0.1.0 ignores it, and so does 0.2.0 unless it
		// leads.
		g.host.transport.Send(holder, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
			Term: g.raft.Term(), Offset: uint64(r.least),
		}})
	}
}

// arrived records that a full snapshot is on this member's disk. Called by the receiver.
func (g *Group) arrived(m snapshot.Meta) {
	if g.refill.lacks.Load() && m.Index >= g.refill.least {
		g.refill.comes.Store(true)
		g.host.applier.put(applyWork{group: g, refill: &m})
	}
}

// refill restores a state machine that has lost its state. The host's own state continues from where it is.
func (a *Applier) refill(g *Group, m snapshot.Meta) {
	if !g.refill.lacks.Load() {
		return // the core has reset the log to the snapshot meanwhile
	}
	g.digests.reset()
	if err := g.restoreMachine(m); err != nil {
		a.fail(g, err)
		return
	}
	g.kept = m.Index
	g.executed.Store(uint64(m.Index))
	g.refilled()
	a.host.shard.inbox.Put(input{kind: inputRefilled, group: g, applied: g.taken}, 0, 0)
	g.host.snapshotter.put(snapshotWork{group: g, meta: m}) // which syncs the state machine
	held := g.unexecuted
	g.unexecuted = nil
	for _, work := range held {
		if !g.broken && g.Err() == nil {
			a.apply(g, work.entries, work.since)
		}
	}
}

// refilled records that the state machine is restored.
func (g *Group) refilled() {
	if g.refill.lacks.Swap(false) {
		g.host.logger.Info("state machine restored from snapshot", "group", uint64(g.id))
	}
}

// restoreMachine passes the state machine its part of a snapshot.
func (g *Group) restoreMachine(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	state := &counted{Reader: r, tell: g.host.tellProgress, total: r.Size()}
	g.host.tellProgress(RestoringSnapshot, 0, r.Size())
	if r.Meta().Small {
		err = g.restoreCheckpoint(m)
	} else if _, err = ReadSessionTable(state); err == nil {
		err = g.restoreState(state, m)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.host.tellProgress(RestoringSnapshot, state.total, state.total)
	return nil
}
