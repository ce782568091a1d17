package host

import (
	"errors"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/hosterr"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/raft"
)

// A state machine that has lost the only local copy of its state gets a full snapshot from the leader.
//
// The member still has its log, term and vote, so it keeps voting and appending. Only its state machine applies nothing
// until the snapshot arrives. That is at or after the member's own metadata-only snapshot. The host then processes the
// entries up to there itself, as at a start, and passes the later ones to the state machine.
//
// Such a member serves no client, so the core keeps leadership away from it (raft/machine.go). If it leads anyway,
// because no voter has state, it gets the snapshot from a learner.

// markStateLost records that the state machine has lost the state that a metadata-only snapshot refers to.
func (g *applierGroup) markStateLost(newest snapshot.Meta) {
	g.shared.recovery.stateLost.Store(true)
	g.shared.recovery.minIndex = newest.Index
}

// checkRecoverable returns an error if the state is lost, and there is no other member that could have it.
func (g *applierGroup) checkRecoverable(s *raft.LogState) error {
	if !g.shared.recovery.stateLost.Load() {
		return nil
	}
	members := s.Base.Configuration.Members
	if n := len(s.Configurations); n > 0 {
		members = s.Configurations[n-1].Configuration.Members
	}
	lost := ErrStateLost
	if diagnose := g.features.Diagnosis; diagnose != nil && diagnose() != "" { // it names a file
		lost = errorf("%w (%s)", lost, diagnose())
	}
	if !slices.ContainsFunc(members, func(m raft.Member) bool { return m.ID != g.host.config.ID }) {
		return errorf("balsa: %s: %w, and %w: put the state machine's files back, or "+
			"restore a backup", g.host.config.Dir, lost, hosterr.ErrNoOtherMember)
	}
	g.host.logger.Error("the state machine has lost its state, and applies nothing until it has received a snapshot",
		"group", uint64(g.id), "had", uint64(g.shared.recovery.minIndex), "error", lost)
	return nil
}

// recoverState restores a state machine that has lost its state. The host's own state is not affected.
func (g *applierGroup) recoverState(m snapshot.Meta) {
	if !g.shared.recovery.stateLost.Load() {
		return // the core has reset the log to the snapshot meanwhile
	}
	g.shared.digests.reset()
	if err := g.restoreMachine(m); err != nil {
		g.fail(err)
		return
	}
	g.resumeIndex = m.Index
	g.shared.appliedIndex.Store(uint64(m.Index))
	//mutant:later 2 recovered-state-not-synced
	g.markRecovered()
	g.host.shard.inbox.Put(input{kind: inputRecovered, group: g.shared, applied: g.processed}, 0, 0)
	g.host.snapshotter.put(snapshotWork{group: g.shared, meta: m}) // which syncs the state machine
	held := g.unapplied
	g.unapplied = nil
	for _, work := range held {
		if !g.broken && g.shared.Err() == nil {
			g.apply(work.entries, work.since)
		}
	}
}

// markRecovered records that the state machine is restored.
func (g *applierGroup) markRecovered() {
	if g.shared.recovery.stateLost.Swap(false) {
		g.host.logger.Info("state machine restored from snapshot", "group", uint64(g.id))
	}
}

// restoreMachine passes the state machine its part of a snapshot.
func (g *applierGroup) restoreMachine(m snapshot.Meta) error {
	r, err := g.host.snapshots.Read(m)
	if err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	state := &progressReader{Reader: r, report: g.host.reportProgress, total: r.Size()}
	g.host.reportProgress(RestoringSnapshot, 0, r.Size())
	if r.Meta().Small {
		err = g.restoreCheckpoint(m)
	} else {
		_, err = ReadSessionTable(state)
		if err == nil {
			err = g.restoreState(state, m)
		}
	}
	if err := errors.Join(err, r.Close()); err != nil {
		return errorf("restore from the snapshot at %d: %w", m.Index, err)
	}
	g.host.reportProgress(RestoringSnapshot, state.total, state.total)
	return nil
}
