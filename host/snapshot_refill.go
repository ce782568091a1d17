package host

import (
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wire"
)

// A machine that has lost its state, and of which this member has no copy, gets a whole snapshot from the leader.
//
// The member itself has lost nothing: it has its log, its term and its vote. So it goes on voting and appending. Only
// its machine applies nothing until the snapshot is there. That is of an entry at or after the member's own small
// snapshot. The host then goes over the entries up to there by itself, as it does at a start, and gives the machine
// those that come after.
//
// Such a member serves no client, so the core keeps leadership away from it (raft/machine.go). If it leads all the
// same, because no voter has state, it gets the snapshot from a learner.

// refill is where the machine of a member is that has lost its state. Its values are atomic.
type refill struct {
	lacks atomic.Bool // the machine has no state; set before the start, and cleared by the applier
	comes atomic.Bool // a snapshot for it is here; set by the receiver, and cleared by the applier if it is too old

	// Owned by the shard.
	least raft.Index // the snapshot must be of this entry, or of a later one
	ticks int        // since the leader was last asked
}

// lose takes in that the machine has lost what it had when a small snapshot was made.
func (g *Group) lose(newest snapshot.Meta) {
	g.refill.lacks.Store(true)
	g.refill.least = newest.Index
}

// checkOthers returns an error if the machine has lost its state, and there is no other member that could have it.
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
		lost = fmt.Errorf("%w (%s)", lost, d.Diagnosis())
	}
	if !slices.ContainsFunc(members, func(m raft.Member) bool { return m.ID != g.host.config.ID }) {
		return fmt.Errorf("balsa: %s: %w, and there is no other member: put the state machine's files back, or "+
			"restore a backup", g.host.config.Dir, lost)
	}
	g.host.logger.Error("the state machine has lost its state, and applies nothing until it has received a snapshot",
		"group", uint64(g.id), "had", uint64(g.refill.least), "error", lost)
	return nil
}

// askForState asks for a snapshot now and then, for a machine that has lost its state. Called by the
// shard at each tick.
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
		// An answer about no snapshot, which says from where on one is wanted. 0.1.0 ignores it, and so does 0.2.0
		// unless it leads.
		g.host.transport.Send(holder, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
			Term: g.raft.Term(), Offset: uint64(r.least),
		}})
	}
}

// arrived takes in that a whole snapshot is on this member's disk. Called by the receiver.
func (g *Group) arrived(m snapshot.Meta) {
	if g.refill.lacks.Load() && m.Index >= g.refill.least {
		g.refill.comes.Store(true)
		g.host.applier.put(applyWork{group: g, refill: &m})
	}
}

// refill restores a machine that has lost its state. The host's own part goes on from where it is.
func (a *Applier) refill(g *Group, m snapshot.Meta) {
	if !g.refill.lacks.Load() {
		return // the core has made the snapshot the beginning of the log meanwhile
	}
	if err := g.restoreMachine(m); err != nil {
		a.fail(g, err)
		return
	}
	g.kept = m.Index
	g.executed.Store(uint64(m.Index))
	g.refilled()
	a.host.shard.inbox.Put(input{kind: inputRefilled, group: g, applied: g.taken}, 0, 0)
	g.host.snapshotter.put(snapshotWork{group: g, meta: m}) // which syncs the machine
	held := g.unexecuted
	g.unexecuted = nil
	for _, work := range held {
		if !g.broken && g.Err() == nil {
			a.apply(g, work.entries, work.since)
		}
	}
}

// refilled takes in that the machine has a state again.
func (g *Group) refilled() {
	if g.refill.lacks.Swap(false) {
		g.host.logger.Info("state machine restored from snapshot", "group", uint64(g.id))
	}
}

// restoreMachine gives the machine its part of a snapshot.
func (g *Group) restoreMachine(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return fmt.Errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	state := &counted{Reader: r, tell: g.host.tellProgress, total: r.Size()}
	g.host.tellProgress(RestoringSnapshot, 0, r.Size())
	if _, err = ReadSessionTable(state); err == nil {
		err = g.restoreState(state, m)
	}
	if err = errors.Join(err, r.Close()); err != nil {
		return fmt.Errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.host.tellProgress(RestoringSnapshot, state.total, state.total)
	return nil
}
