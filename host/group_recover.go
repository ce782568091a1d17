package host

import (
	"errors"
	"fmt"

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
// If the group was removed from this host before, former is from its tombstone.
func (g *Group) recover(former tombstone) (raft.LogState, error) {
	g.recovering = true
	defer func() { g.recovering = false }()
	if c, ok := g.machine.(checkpointer); ok {
		g.files = c.Checkpoints()
	}
	state := logState(g.host.log.Group(g.id))
	if state.HardState == (raft.HardState{}) { // else the log has gone on from it
		//mutant:skip vote-lost-on-rejoin
		state.HardState = former.HardState
	}
	state.Former, g.mayBeAhead = former.Former, former.repair
	newest, ok, err := g.host.snapshots.Latest(g.id)
	if err != nil {
		return state, adviseOn(err)
	}
	received, err := g.receivedWith(newest)
	if err != nil {
		return state, err
	}
	if ok && !holds(state, newest) {
		if newest.Small && received == nil { // it was made from this log, so the log was changed or lost since
			return state, datadir.PromisesLost(fmt.Errorf("%s: the log does not have entry %d, term %d, with which the "+
				"newest snapshot ends", g.host.config.Dir, newest.Index, newest.Term))
		}
		reset := resetTo(state, newest)
		if err := g.askApplied(&reset, newest); err != nil { // now, so that a Join that fails changes nothing
			return state, err
		}
		if state, err = g.resetLog(state, newest); err != nil {
			return state, err
		}
	}
	if err := g.askApplied(&state, newest); err != nil {
		return state, err
	}
	switch needs, err := g.needsCheckpoint(newest, received); {
	case err != nil:
		return state, adviseOn(err)
	case needs:
		err = g.resume(&state, newest)
		return state, err
	case newest.Small:
		if newest, ok, err = g.chooseSnapshot(&state, newest); err != nil {
			return state, adviseOn(err)
		}
	}
	if !ok {
		if err := g.keep(&state, newest); err != nil {
			return state, err
		}
		return state, g.findConfigurations(&state)
	}
	if err := g.keep(&state, newest); err != nil {
		return state, err
	}
	err = g.resume(&state, newest)
	return state, err
}

// resume restores what the state machine and the host lack of a snapshot, and completes s from there.
func (g *Group) resume(s *raft.LogState, m snapshot.Meta) error {
	s.Applied, g.appliedTerm = m.Index, m.Term
	if err := g.restore(m); err != nil {
		return adviseOn(err)
	}
	g.resumed = m
	base, err := raft.DecodeConfiguration(g.machineAt)
	if err != nil {
		return errorf("balsa: %s: the snapshot at %d: %w", g.host.config.Dir, m.Index, err)
	}
	s.Base = raft.ConfigurationAt{Index: m.Index, Configuration: base}
	if err := g.findConfigurations(s); err != nil {
		return err
	}
	return g.checkOthers(s)
}

// checkGap returns an error if entries are missing between the newest snapshot and the log. ok says whether there
// is a snapshot.
func checkGap(dir string, s raft.LogState, newest snapshot.Meta, ok bool) error {
	switch {
	case !ok && s.First > 1:
		return datadir.Corrupt(fmt.Errorf("%s: the log starts at entry %d, and there is no snapshot of the entries "+
			"before it", dir, s.First))
	case ok && newest.Index < s.First-1:
		return datadir.Corrupt(fmt.Errorf("%s: the log starts at entry %d, and the newest snapshot ends with entry "+
			"%d: the entries in between are lost", dir, s.First, newest.Index))
	}
	return nil
}

// recoveredLog is a log that was opened: a wal.Log, or a wal.Reader.
type recoveredLog interface {
	Groups() []wal.Recovered
	Group(id raft.GroupID) wal.Recovered
	Entries(g raft.GroupID, from, to raft.Index, bytesMax uint64) ([]raft.Entry, error)
}

// findConfigurations looks for configurations in the log after the snapshot. The last one is in force, committed
// or not.
func (g *Group) findConfigurations(s *raft.LogState) error {
	total := int64(s.Last - s.Applied)
	if total > 0 {
		g.host.tellProgress(ReadingEntries, 0, total)
	}
	if err := findConfigurations(g.host.log, g.host.config.Dir, g.id, s); err != nil {
		return err
	}
	if total > 0 {
		g.host.tellProgress(ReadingEntries, total, total)
	}
	return nil
}

// findConfigurations appends the configurations after s.Applied to s. The log knows where they are, so the rest of it
// is not read.
func findConfigurations(log recoveredLog, dir string, id raft.GroupID, s *raft.LogState) error {
	for _, i := range log.Group(id).Configurations {
		//mutant:true configurations-lost-on-restart
		if i <= s.Applied || i < s.First || i > s.Last {
			continue
		}
		es, err := log.Entries(id, i, i, 0)
		if err != nil {
			return err
		}
		c, err := raft.DecodeConfiguration(es[0].Data)
		if err != nil {
			return errorf("balsa: %s: entry %d: %w", dir, i, err)
		}
		s.Configurations = append(s.Configurations, raft.ConfigurationAt{Index: i, Configuration: c})
	}
	return nil
}

// eachEntry calls visit with the entries of the log from one index to another, both included.
func (g *Group) eachEntry(from, to raft.Index, visit func(*raft.Entry) error) error {
	return eachEntry(g.host.log, g.id, from, to, visit)
}

func eachEntry(log recoveredLog, id raft.GroupID, from, to raft.Index, visit func(*raft.Entry) error) error {
	const pageBytes = 4 << 20
	for from <= to {
		es, err := log.Entries(id, from, to, pageBytes)
		if err != nil {
			return err
		}
		for k := range es {
			if err := visit(&es[k]); err != nil {
				return err
			}
		}
		from = es[len(es)-1].Index + 1
	}
	return nil
}

// logState returns what the log has of a group.
func logState(found wal.Recovered) raft.LogState {
	if found.FirstIndex == 0 { // nothing
		return raft.LogState{First: 1}
	}
	return raft.LogState{
		HardState: found.HardState, First: found.FirstIndex, Last: found.LastIndex,
		BaseTerm: found.BaseTerm, Runs: found.Terms, Applied: found.FirstIndex - 1,
	}
}

// holds reports whether the log has the snapshot's last entry, or starts right after it.
func holds(s raft.LogState, m snapshot.Meta) bool {
	if m.Index == s.First-1 {
		return m.Term == s.BaseTerm
	}
	var term raft.Term
	for _, run := range s.Runs {
		if run.First <= m.Index {
			term = run.Term
		}
	}
	//mutant:true 2 log-conflicting-with-snapshot-kept
	return m.Index <= s.Last && term == m.Term
}

// resetLog replaces the log with an empty one that starts after the snapshot.
func (g *Group) resetLog(s raft.LogState, m snapshot.Meta) (raft.LogState, error) {
	reset := resetTo(s, m)
	err := g.host.log.Append([]wal.Save{{
		Group: g.id, HardState: reset.HardState, First: reset.First, BaseTerm: reset.BaseTerm, Reset: true,
	}})
	return reset, err
}

// resetTo returns the state of an empty log that starts after the snapshot and replaces s.
func resetTo(s raft.LogState, m snapshot.Meta) raft.LogState {
	//mutant:boundary vote-lost-on-log-reset
	if s.HardState.CurrentTerm < m.Term {
		// The snapshot came from a leader of its term or a later one. This member has never sent a vote in a term
		// that it has not stored.
		s.HardState = raft.HardState{CurrentTerm: m.Term}
	}
	return raft.LogState{HardState: s.HardState, First: m.Index + 1, Last: m.Index, BaseTerm: m.Term, Former: s.Former}
}

// adviseOn adds the next step to an error about a corrupt WAL or snapshot.
func adviseOn(err error) error {
	if errors.Is(err, snapshot.ErrCorrupt) || errors.Is(err, wal.ErrCorrupt) {
		return datadir.AdviseOnCorrupt(err)
	}
	return err
}
