package host

import (
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa/host/internal/directory"
	"github.com/balsa-raft/balsa/host/internal/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// Machine is a group's state machine, as the Applier sees it. One goroutine at a time calls its methods. Only the
// function that Snapshot returns, and Durable's Sync, run concurrently with them.
type Machine interface {
	// Apply applies entries in order. The slice is reused after it returns. The commands' bytes may be retained, and
	// are immutable. An error stops the group. Once the group has stopped, Apply may abandon its batch and return
	// Group.Err. That is not a failure, and no entry of the batch counts as applied.
	Apply(batch []Entry) error
	// Snapshot pins the current state, between two batches. The returned function writes that state concurrently with
	// Apply, and is called exactly once. After an error the log is kept, and the snapshot is retried later.
	Snapshot() (write func(io.Writer) error, err error)
	// Restore replaces the state with a snapshot's. An error stops the group. r fails once the group has stopped, as
	// does the writer of a snapshot.
	Restore(r io.Reader) error
}

// Entry is a committed command.
type Entry struct {
	Index    raft.Index
	Term     raft.Term
	Command  []byte
	Proposal *Proposal // the local proposal that waits for the result, or nil
	// Answer receives the response to a session's command, if it has one. Apply must set it identically on every
	// member. It is nil for other commands.
	Answer *Answer
	// Digest may be set by Apply. Members compare digests to detect divergence.
	Digest Digest
}

// Durable is an on-disk state machine. At startup it resumes from its own state, and does not receive the entries that
// it has already applied.
//
// The host has replicated state of its own, such as the session table. At a start that comes from the newest snapshot,
// and from the entries up to the state machine's applied index, which are processed without passing them to it. So the
// log is compacted only up to a snapshot, as for any other state machine.
type Durable interface {
	// Applied returns the index and term of the last entry that the state on disk reflects, or zeros if there is none.
	// Join calls it first.
	Applied() (raft.Index, raft.Term, error)
	// Sync makes the effects of all earlier calls of Apply and Restore durable. The snapshotter calls it concurrently
	// with them. An error stops the group.
	Sync() error
}

// RestorerAt is a Durable state machine whose snapshots do not contain their index. RestoreAt is called instead of
// Restore.
type RestorerAt interface {
	RestoreAt(r io.Reader, i raft.Index, t raft.Term) error
}

// restoreMachine restores a state machine from its state at index i and term t.
func restoreMachine(m Machine, r io.Reader, i raft.Index, t raft.Term) error {
	if at, ok := m.(RestorerAt); ok {
		return at.RestoreAt(r, i, t)
	}
	return m.Restore(r)
}

// readApplied reads the applied index of a durable state machine. newest is the newest snapshot, or zero.
func (g *applierGroup) readApplied(s *raft.LogState, newest snapshot.Meta) error {
	var ok bool
	g.durable, ok = g.machine.(Durable)
	if !ok {
		if newest.Small {
			return fmt.Errorf("balsa: %s: the newest snapshot, at %d, has only metadata, because the state machine "+
				"kept the state in its own files; this state machine does not: start the application that wrote it, "+
				"or replace this member",
				g.host.config.Dir, newest.Index)
		}
		return nil
	}
	g.sole, ok = g.machine.(SoleKeeper)
	if ok {
		if err := g.host.openOutgoing(); err != nil {
			return err
		}
	}
	index, term, err := g.durable.Applied()
	if err != nil {
		return errorf("balsa: read the state machine's applied index: %w", err)
	}
	switch err := checkInLog(s, index, term); {
	case err == nil, g.mayBeAhead && !s.IsOutgrown():
	case g.mayBeAhead: // a new cluster was forced during the repair
		return errorf("%w: %s: the state machine is at entry %d, which the log has lost: keep its files, which "+
			"may be the last copy, and bootstrap a new cluster from that state", ErrCorrupt, g.host.config.Dir, index)
	default:
		return datadir.Mismatch(errorf("balsa: %s: the state machine is at entry %d, term %d, which is not of this "+
			"log: %w; the two were not copied or restored together", g.host.config.Dir, index, term, err))
	}
	g.position, g.hasPosition = directory.Position{Index: index, Term: term}, true
	return nil
}

// chooseResumeIndex decides whether the state machine resumes from its own state. from is the snapshot that the log
// follows, or zero.
func (g *applierGroup) chooseResumeIndex(s *raft.LogState, from snapshot.Meta) error {
	if g.durable == nil || g.shared.recovery.stateLost.Load() {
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
		return fmt.Errorf("the log starts after it, with the earlier term %d", s.BaseTerm)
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

// entriesToApply returns the entries of g.entries that the state machine has not applied yet.
func (g *applierGroup) entriesToApply() []Entry { return after(g.entries, g.resumeIndex) }

// after returns the entries of a batch that come after entry i.
func after(batch []Entry, i raft.Index) []Entry {
	n := 0
	//mutant:boundary 2 entry-reapplied-after-restart
	for n < len(batch) && batch[n].Index <= i {
		n++
	}
	return batch[n:]
}

// sync makes durable what a durable state machine has applied so far.
func (s *snapshotterGroup) sync(g *Group) error {
	if s.durable == nil {
		return nil
	}
	if g.recovery.stateLost.Load() { // nothing was applied, and a sync may delete the last copy of the state
		return nil
	}
	if err := s.durable.Sync(); err != nil {
		return errorf("sync the state machine: %w", err)
	}
	return nil
}

// An application's commands change over time. The original ones are version 1. Before the first command of a later
// version, a log entry announces that version. It is stored in the session table, and so in every snapshot.
//
// A member whose state machine does not support the version stops at that entry, and does not start from such a
// snapshot. So it never applies a command that it does not understand, and cannot diverge.

// Versioned is a Machine whose commands have changed. All others support version 1.
type Versioned interface {
	// CommandVersion is the newest command version that the state machine supports.
	CommandVersion() uint32
}

// SetCommandVersion makes p the entry after which commands of a version may follow. The caller must have made sure that
// every member knows that version.
func (p *Proposal) SetCommandVersion(v uint32) {
	p.Data, p.session = session.EncodeVersion(v), &sessionProposal{}
}

// CommandVersion returns the newest command version that the log has announced, as far as this member has applied it.
func (g *Group) CommandVersion() uint32 { return max(1, g.commandVersion.Load()) }

// adoptVersion publishes the session table's command version. It fails if the state machine does not support it.
func (g *applierGroup) adoptVersion(i raft.Index) error {
	if err := checkVersion(g.machine, g.sessions.Version(), i); err != nil {
		return err
	}
	g.shared.commandVersion.Store(g.sessions.Version())
	return nil
}

func supportedVersion(m Machine) uint32 {
	if v, ok := m.(Versioned); ok {
		return v.CommandVersion()
	}
	return 1
}

// checkVersion returns an error unless a state machine supports a command version that the cluster uses from index i.
func checkVersion(m Machine, version uint32, i raft.Index) error {
	supported := supportedVersion(m)
	//mutant:true unknown-command-version-applied
	if version <= supported {
		return nil
	}
	return fmt.Errorf("at entry %d the cluster uses commands of version %d, and this binary supports version %d: "+
		"start this member with the newer binary", i, version, supported)
}
