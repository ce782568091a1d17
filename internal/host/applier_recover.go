package host

import (
	"errors"
	"fmt"
	"slices"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/storage/snapshot"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// recover restores a group's log and state machine from disk, and returns the log's state.
//
// A crash after a snapshot is complete, and before the log is reset to it, leaves a snapshot that is newer than the
// log. So the newest snapshot decides: if the log does not hold its last entry, the log is reset now.
//
// There cannot be a gap between the newest snapshot and the log, because the log is compacted only up to a durable
// snapshot. repair.Dir.RepairSnapshots has dealt with one that was lost.
//
// If the group was removed from this host before, tombstone has its lost log position.
func (g *applierGroup) recover(tombstone directory.Tombstone) (raft.LogState, error) {
	g.recovering = true
	defer func() { g.recovering = false }()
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
		//mutant:later 2 failed-join-resets-the-log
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

// readApplied reads the applied index of a durable state machine. newest is the newest snapshot, or zero.
func (g *applierGroup) readApplied(s *raft.LogState, newest snapshot.Meta) error {
	if g.features.Durable == nil {
		if newest.Small {
			return fmt.Errorf("balsa: %s: the newest snapshot, at %d, has only metadata, because the state machine "+
				"kept the state in its own files; this state machine does not: start the application that wrote it, "+
				"or replace this member",
				g.host.config.Dir, newest.Index)
		}
		return nil
	}
	if g.features.KeepsAlone != nil {
		if err := g.host.openOutgoing(); err != nil {
			return err
		}
	}
	index, term, err := g.features.Durable.Applied()
	if err != nil {
		return errorf("balsa: read the state machine's applied index: %w", err)
	}
	if g.host.snapshots.HasUnread(g.id) { // its state is only a part of the state at that index
		index, term = 0, 0
	}
	switch err := checkInLog(s, index, term); {
	case err == nil, g.mayBeAhead && !s.IsOutgrown():
	case g.mayBeAhead: // a new cluster was forced during the repair
		return errorf("%w: %s: the state machine is at entry %d, which the log has lost: keep its files, which "+
			"may be the last copy, and bootstrap a new cluster from that state", ErrCorrupt, g.host.config.Dir, index)
	default:
		return datadir.Mismatch(errorf("balsa: %s: the state machine is at entry %d, term %d, which is not of this "+
			"log: %w; the two were not copied or restored together: put back the state machine's files that belong to "+
			"this data directory, or replace this member", g.host.config.Dir, index, term, err))
	}
	g.position, g.hasPosition = directory.Position{Index: index, Term: term}, true
	return nil
}

// chooseResumeIndex decides whether the state machine resumes from its own state. from is the snapshot that the log
// follows, or zero.
func (g *applierGroup) chooseResumeIndex(s *raft.LogState, from snapshot.Meta) error {
	if g.features.Durable == nil || g.shared.recovery.stateLost.Load() {
		return nil
	}
	if g.host.snapshots.HasUnread(g.id) {
		if from.Index == 0 || from.Small { // the log would be applied on top of the partial state
			return errorf("balsa: %s: the state machine has restored only a part of a snapshot, which no longer "+
				"exists: replace this member", g.host.config.Dir)
		}
		return nil
	}
	index := g.position.Index
	if index < from.Index && !from.Small {
		same, err := g.isSameState(s, index, from.Index)
		if !same {
			return err // without an error it is restored from the snapshot
		}
	}
	index = max(index, from.Index)
	g.resumeIndex = index
	if checkInLog(s, g.position.Index, g.position.Term) == nil { // else a repair must fetch it
		s.Committed = index
	}
	return nil
}

// checkInLog returns an error if this log cannot have produced a state at the given entry: only entries that are
// committed and locally durable are applied.
func checkInLog(s *raft.LogState, index raft.Index, term raft.Term) error {
	switch {
	case (index == 0) != (term == 0):
		return errors.New("indexes and terms start at 1")
	case index > s.Last:
		return fmt.Errorf("the log ends with entry %d", s.Last)
	case index < s.First-1 && term > s.BaseTerm:
		return fmt.Errorf("the log's later entry %d has the lower term %d, and terms never decrease", s.First-1,
			s.BaseTerm)
	//mutant:false state-of-another-log-accepted
	case index >= s.First-1 && !directory.Holds(*s, snapshot.Meta{Index: index, Term: term}):
		return errors.New("the log has an entry of another term there")
	}
	return nil
}

// isSameState reports whether the state at index i equals that at a later index, because no entry between them is a
// command. It reports false if the log no longer has them all.
func (g *applierGroup) isSameState(s *raft.LogState, i, later raft.Index) (same bool, err error) {
	if i < s.First-1 {
		return false, nil
	}
	same = true
	err = g.eachEntry(i+1, later, func(e *raft.Entry) error {
		same = same && e.Type != raft.EntryCommand
		return g.interrupted()
	})
	return same && err == nil, err
}

// chooseSnapshot returns the snapshot to recover from if the newest one has only metadata: the newest for which the
// state machine has the state. A state machine that has lost its latest synced writes catches up from the log, if that
// reaches back to an earlier snapshot or to its first entry. In the latter case ok is false. If the log does not, the
// state must come from another member: see applier_lost_state.go.
func (g *applierGroup) chooseSnapshot(s *raft.LogState, newest snapshot.Meta) (m snapshot.Meta, ok bool, err error) {
	for _, m := range slices.Backward(g.host.snapshots.List(g.id)) {
		if m.Index < s.First-1 {
			break
		}
		if !m.Small {
			return m, true, nil
		}
		required, err := directory.ReadApplied(g.host.snapshots, m)
		if err == nil {
			err = g.position.CanResume(required, m)
		}
		switch {
		case err == nil:
			return m, true, nil
		case !errors.Is(err, ErrStateLost):
			return m, false, errorf("balsa: %s: %w", g.host.config.Dir, err)
		}
	}
	if s.First == 1 {
		return snapshot.Meta{}, false, nil
	}
	g.markStateLost(newest)
	return newest, true, nil
}
