package host

import (
	"errors"
	"io"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/host/session"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// LoadDataDir loads a group from the data directory dir into an empty state machine: the newest snapshot and all
// entries after it, as if they were committed. It does not modify the directory, and fails as ReadDataDir does. It
// passes its progress to report, unless that is nil.
//
// If the newest snapshot has only metadata, the state machine must have the state itself: a copy of the member's.
func LoadDataDir(
	fsys vfs.FS, dir string, id raft.GroupID, machine Machine, report func(Progress),
) (f DataDir, err error) {
	progress := func(phase Phase, done, total int64) {
		if report != nil {
			report(Progress{phase, done, total})
		}
	}
	dir, err = datadir.Find(fsys, dir)
	if err != nil {
		return f, err
	}
	err = directory.WithDir(fsys, dir, func(o datadir.Manifest) error {
		f = DataDir{Identity: Identity(o.Identity), PreviousIDs: o.PreviousIDs}
		c, err := directory.OpenStored(fsys, dir, o, func(done, total int64) { progress(ReadingLog, done, total) })
		if err != nil {
			return err
		}
		defer c.Log.Close()
		if err := c.ReadGroups(&f); err != nil {
			return err
		}
		for _, g := range f.Groups {
			if g.ID == id {
				if err := g.Incomplete(); err != nil {
					return err
				}
				l := newLoader(machine)
				l.Stored, l.group, l.progress = c, g, progress
				return l.run()
			}
		}
		return nil // the member has never heard from a leader
	})
	return f, err
}

// loader loads a state machine from a data directory, as a Group does.
type loader struct {
	directory.Stored
	stateMachine
	group       GroupData
	sessions    session.Table
	progress    func(phase Phase, done, total int64)
	resumeIndex raft.Index // the state machine's own applied index
	batch       []Entry    // scratch
}

func newLoader(m Machine) loader {
	return loader{stateMachine: newStateMachine(m), sessions: session.NewTable()}
}

func (l *loader) run() error {
	if l.group.Snapshot.Index > 0 {
		if err := l.restore(); err != nil {
			return errorf("balsa: %s: restore from the snapshot at %d: %w", l.Dir, l.group.Snapshot.Index, err)
		}
	}
	const pageBytes = 1 << 20
	first, last := l.group.Log.Applied+1, l.group.Log.Last
	for from := first; from <= last; {
		es, err := l.Log.Entries(l.group.ID, from, last, pageBytes)
		if err == nil {
			err = l.apply(es)
		}
		if err != nil {
			return errorf("balsa: %s: replay the log from entry %d: %w", l.Dir, from, err)
		}
		from = es[len(es)-1].Index + 1
		l.progress(ExecutingLog, int64(from-first), int64(last-first+1))
	}
	return nil
}

func (l *loader) restore() error {
	r, err := l.Snapshots.Read(l.group.Snapshot)
	if err != nil {
		return err
	}
	state := &progressReader{Reader: r, report: l.progress, total: r.Size()}
	err = l.restoreSessions(state, l.group.Snapshot.Index)
	switch {
	case err != nil:
	case l.group.Snapshot.Small:
		err = l.resume()
	default:
		err = l.restoreWhole(state, l.group.Snapshot.Index, l.group.Snapshot.Term)
	}
	if err == nil { // the last checksum is at the end, and resume does not read that far
		_, err = io.Copy(io.Discard, r)
	}
	l.progress(RestoringSnapshot, state.total, state.total)
	return errors.Join(err, r.Close())
}

// restoreSessions reads the session table at the start of the snapshot of entry i.
func (l *loader) restoreSessions(state io.Reader, i raft.Index) error {
	table, err := ReadSessionTable(state)
	if err == nil {
		l.sessions, err = session.Decode(table)
	}
	if err == nil {
		err = l.checkVersion(l.sessions.Version(), i)
	}
	return err
}

// resume lets a durable state machine continue from its own state.
func (l *loader) resume() error {
	durable := l.features.Durable
	if durable == nil {
		return ErrExternalState
	}
	required, err := directory.ReadApplied(l.Snapshots, l.group.Snapshot)
	if err != nil {
		return err
	}
	var p directory.Position
	p.Index, p.Term, err = durable.Applied()
	if err != nil {
		return err
	}
	if m := l.group.Snapshot; p.Index < required.Index {
		// The member stopped after receiving a checkpoint, and before restoring it.
		if files, err := l.Checkpoints().Open(directory.EntryOf(m)); err != nil {
			return err
		} else if files != nil {
			l.resumeIndex = m.Index
			return l.restoreAt(files, required.Index, required.Term)
		}
	}
	if p.Index == 0 && required.Index > 0 {
		return ErrExternalState
	}
	l.resumeIndex = max(p.Index, l.group.Snapshot.Index)
	if err := p.CanResume(required, l.group.Snapshot); err != nil {
		return err
	}
	return l.checkContinues(p)
}

// checkContinues rejects a log whose later entries do not follow the state at p. In a copy of a running member, a new
// leader may have overwritten the log before the state was copied.
func (l *loader) checkContinues(p directory.Position) error {
	term, ok := l.Log.Group(l.group.ID).Term(p.Index)
	isFollowed := ok && p.Index > l.group.Snapshot.Index && p.Index < l.group.Log.Last
	if !isFollowed || p.Term == 0 || term == p.Term {
		return nil
	}
	return errorf("%w: the state machine has applied entry %d of term %d, but the log has term %d there",
		datadir.ErrCorrupt, p.Index, p.Term, term)
}

// apply applies the entries that are commands. It skips duplicates in sessions, as the member did.
func (l *loader) apply(es []raft.Entry) error {
	l.batch = l.batch[:0]
	for i := range es {
		e := &es[i]
		switch {
		case e.Type != raft.EntryCommand || len(e.Data) < HeaderBytes:
		case session.IsEntry(e.Data):
			s, verdict, response, err := l.sessions.Process(e)
			if err == nil {
				err = l.checkVersion(l.sessions.Version(), e.Index)
			}
			if err != nil {
				return err
			}
			if s.Kind == session.KindCommand && verdict == session.Apply {
				l.batch = append(l.batch, Entry{
					Index: e.Index, Term: e.Term, Command: s.Command, Response: (*Response)(response),
				})
			}
		default:
			command := e.Data[HeaderBytes:len(e.Data):len(e.Data)]
			l.batch = append(l.batch, Entry{Index: e.Index, Term: e.Term, Command: command})
		}
	}
	if fresh := after(l.batch, l.resumeIndex); len(fresh) > 0 {
		if err := l.machine.Apply(fresh); err != nil {
			return err
		}
	}
	for i := range l.batch {
		if a := l.batch[i].Response; a != nil {
			l.sessions.Store((*session.Response)(a))
		}
	}
	return nil
}
