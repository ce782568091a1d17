package host

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
	"github.com/balsa-raft/balsa/wal"
)

// recover restores a group's log and state machine from disk, and returns the log's state.
//
// A crash after a snapshot is complete, and before the log is reset to it, leaves a snapshot that is newer than the
// log. So the newest snapshot decides: if the log does not hold its last entry, the log is reset now.
//
// There cannot be a gap between the newest snapshot and the log, because the log is compacted only up to a durable
// snapshot. repairSnapshots has dealt with one that was lost.
//
// If the group was removed from this host before, tombstone has its lost log position.
func (g *applierGroup) recover(tombstone directory.Tombstone) (raft.LogState, error) {
	g.recovering = true
	defer func() { g.recovering = false }()
	if c, ok := g.machine.(capability.Checkpointer); ok {
		g.checkpoints = c.Checkpoints()
	}
	state := directory.LogState(g.host.log.Group(g.id))
	if state.HardState == (raft.HardState{}) { // otherwise the log has superseded the tombstone
		//mutant:skip vote-lost-on-rejoin
		state.HardState = tombstone.HardState
	}
	state.Former, g.mayBeAhead = tombstone.Former, tombstone.Repair
	newest, ok, err := g.host.snapshots.Latest(g.id)
	if err != nil {
		return state, adviseOn(err)
	}
	received, err := g.receivedWith(newest)
	if err != nil {
		return state, err
	}
	if ok && !directory.Holds(state, newest) {
		if newest.Small && received == nil { // it was taken from this log, so the log was changed or lost since
			return state, datadir.PromisesLost(fmt.Errorf("%s: the log does not have entry %d, term %d, with which "+
				"the newest snapshot ends", g.host.config.Dir, newest.Index, newest.Term))
		}
		reset := directory.ResetTo(state, newest)
		if err := g.readApplied(&reset, newest); err != nil { // first, so that a failed Join changes nothing
			return state, err
		}
		state, err = g.resetLog(state, newest)
		if err != nil {
			return state, err
		}
	}
	if err := g.readApplied(&state, newest); err != nil {
		return state, err
	}
	switch needs, err := g.needsCheckpoint(newest, received); {
	case err != nil:
		return state, adviseOn(err)
	case needs:
		err = g.resume(&state, newest)
		return state, err
	case newest.Small:
		newest, ok, err = g.chooseSnapshot(&state, newest)
		if err != nil {
			return state, adviseOn(err)
		}
	}
	if err := g.chooseResumeIndex(&state, newest); err != nil {
		return state, err
	}
	if ok {
		err = g.resume(&state, newest)
	} else {
		err = g.findConfigurations(&state)
	}
	return state, err
}

// resume restores the state machine and the host's own state from a snapshot, as far as needed, and completes s.
func (g *applierGroup) resume(s *raft.LogState, m snapshot.Meta) error {
	s.Applied, g.appliedTerm = m.Index, m.Term
	if err := g.restore(m); err != nil {
		return adviseOn(err)
	}
	g.resumed = m
	base, err := raft.DecodeConfiguration(g.appliedConfig)
	if err != nil {
		return errorf("balsa: %s: the snapshot at %d: %w", g.host.config.Dir, m.Index, err)
	}
	s.Base = raft.ConfigurationAt{Index: m.Index, Configuration: base}
	if err := g.findConfigurations(s); err != nil {
		return err
	}
	return g.checkRecoverable(s)
}

// findConfigurations looks for configurations in the log after the snapshot. The last one is in force, committed
// or not.
func (g *applierGroup) findConfigurations(s *raft.LogState) error {
	total := int64(s.Last - s.Applied)
	if total > 0 {
		g.host.reportProgress(ReadingEntries, 0, total)
	}
	if err := directory.FindConfigurations(g.host.log, g.host.config.Dir, g.id, s); err != nil {
		return err
	}
	if total > 0 {
		g.host.reportProgress(ReadingEntries, total, total)
	}
	return nil
}

// eachEntry calls visit for each log entry in the inclusive range [from, to].
func (g *applierGroup) eachEntry(from, to raft.Index, visit func(*raft.Entry) error) error {
	return directory.EachEntry(g.host.log, g.id, from, to, visit)
}

// resetLog replaces the log with an empty one that starts after the snapshot.
func (g *applierGroup) resetLog(s raft.LogState, m snapshot.Meta) (raft.LogState, error) {
	reset := directory.ResetTo(s, m)
	err := g.host.log.Append([]wal.Save{{
		Group: g.id, HardState: reset.HardState, First: reset.First, BaseTerm: reset.BaseTerm, Reset: true,
	}})
	return reset, err
}

// adviseOn adds the next step to an error about a corrupt WAL or snapshot.
func adviseOn(err error) error {
	if errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, wal.ErrCorrupt) {
		return datadir.AdviseOnCorrupt(err)
	}
	return err
}
