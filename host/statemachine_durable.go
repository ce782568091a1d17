package host

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// Durable is a further interface for a Machine that keeps its state on disk itself. At a start the machine goes on
// from there: it is not given the entries again that are part of its state.
//
// The host itself keeps something of the entries that it applies, such as the table of sessions, and that is not
// in the machine. At a start it comes from the newest snapshot, and from the entries between that snapshot and the
// machine's place, which are applied like all others but for the machine. So the log is compacted only up to a
// snapshot, for this machine as for any other.
type Durable interface {
	// Applied returns the last entry that the state on disk reflects, or zeros if there is none. Join calls it
	// before anything else.
	Applied() (raft.Index, raft.Term, error)
	// Sync makes durable what Apply and Restore had done when it was called. The snapshotter calls it while they
	// go on. An error stops the group.
	Sync() error
}

// RestorerAt is a further interface for a Durable machine whose snapshots do not have the entry after which they were
// taken. RestoreAt is called instead of Restore.
type RestorerAt interface {
	RestoreAt(r io.Reader, i raft.Index, t raft.Term) error
}

// restoreMachine restores a machine from the state after an entry.
func restoreMachine(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	if at, ok := m.(RestorerAt); ok {
		return at.RestoreAt(r, i, t)
	}
	return m.Restore(r)
}

// askPlace finds out whether the machine has kept its state, and how far that goes. newest is the newest snapshot, or
// zero.
func (g *Group) askPlace(s *raft.LogState, newest snapshot.Meta) error {
	var ok bool
	if g.durable, ok = g.machine.(Durable); !ok {
		if newest.Small {
			return fmt.Errorf("balsa: %s: the newest snapshot, at %d, has only metadata, because the state machine "+
				"kept the state in its own files; this state machine does not: start the application that wrote it, "+
				"or replace this member",
				g.host.config.Dir, newest.Index)
		}
		return nil
	}
	if g.sole, ok = g.machine.(SoleKeeper); ok {
		if err := g.host.openOffers(); err != nil {
			return err
		}
	}
	index, term, err := g.durable.Applied()
	if err != nil {
		return fmt.Errorf("balsa: read the state machine's applied index: %w", err)
	}
	if err := belongs(s, index, term); err != nil {
		return fmt.Errorf("balsa: %s: the state machine is at entry %d, term %d, which is not of this log: %w; the "+
			"two were not copied or restored together: put back the state that belongs to this data directory, or "+
			"delete the state, or replace this member",
			g.host.config.Dir, index, term, err)
	}
	g.place, g.placed = place{index, term}, true
	return nil
}

// keep finds out whether the machine goes on from its own state. from is the snapshot after which the log goes on, or
// zero.
func (g *Group) keep(s *raft.LogState, from snapshot.Meta) error {
	if g.durable == nil || g.refill.lacks.Load() {
		return nil
	}
	index := g.place.index
	if index < from.Index && !from.Small {
		same, err := g.isStateOf(s, index, from.Index)
		if !same {
			return err // without an error the machine is restored from the snapshot
		}
	}
	index = max(index, from.Index)
	g.kept, s.Committed = index, index
	return nil
}

// belongs returns an error if no machine that was fed from this log can ever have had the state of this entry:
// only entries that are committed, and durable here, are executed.
func belongs(s *raft.LogState, index raft.Index, term raft.Term) error {
	switch {
	case (index == 0) != (term == 0):
		return errors.New("indexes and terms start at 1")
	case index > s.Last:
		return fmt.Errorf("the log ends with entry %d", s.Last)
	case index < s.First-1 && term > s.BaseTerm:
		return fmt.Errorf("the log starts after it, with the earlier term %d", s.BaseTerm)
	case index >= s.First-1 && !holds(*s, snapshot.Meta{Index: index, Term: term}):
		return errors.New("the log has an entry of another term there")
	}
	return nil
}

// isStateOf reports whether the state after entry i is also that after a later one, because no entry between them
// is a command. If the log no longer has them all, one may be.
func (g *Group) isStateOf(s *raft.LogState, i, later raft.Index) (same bool, err error) {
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

// lacking returns the entries of g.entries that are not part of the machine's state yet.
func (g *Group) lacking() []Entry { return after(g.entries, g.kept) }

// after returns the entries of a batch that come after entry i.
func after(batch []Entry, i raft.Index) []Entry {
	n := 0
	for n < len(batch) && batch[n].Index <= i {
		n++
	}
	return batch[n:]
}

// sync makes what a durable machine has executed so far durable.
func (g *Group) sync() error {
	if g.durable == nil {
		return nil
	}
	if g.refill.lacks.Load() { // nothing was executed, and a sync may delete files that have the last copy of the state
		return nil
	}
	if err := g.durable.Sync(); err != nil {
		return fmt.Errorf("sync the state machine: %w", err)
	}
	return nil
}
