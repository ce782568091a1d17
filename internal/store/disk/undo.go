package disk

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// undoBytes is the approximate memtable size of one batch of Undo.
const undoBytes = 1 << 20

// Undo removes the versions of the revision after the current one: the parts of a command that a crash has interrupted.
// It works backwards from the last change, so a crash during Undo leaves a prefix of the parts.
//
// Such a command is too large for one batch, and only its last batch advances the state: see store. For example, the
// current revision is 9, and a delete of 30,000 keys has written the sub-revisions 0 to 19,999 of revision 10. The log
// will apply the delete again, so Undo first removes those tombstones, from 19,999 down.
//
// The event of each change has the key's previous version, which is all that is needed to invert it. Each batch of Undo
// deletes versions with their events, and restores the counts and the leases of their keys. It leaves the state as it
// is.
func (s *store) Undo() error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	revision := s.State().Current + 1
	for end := (position{mod: revision + 1}); end.mod > revision || end.sub > 0; {
		last, err := s.lastChanges(position{mod: revision}, end)
		if err != nil {
			s.fail(err)
		}
		if err != nil || len(last) == 0 {
			break
		}
		if err := s.undo(last); err != nil {
			return err
		}
		end = position{revision, last[len(last)-1].Now.Sub}
	}
	s.written.Store(revision - 1)
	return s.stopped()
}

// lastChanges returns the last changes in [from, end), the newest first, without their values.
func (s *store) lastChanges(from, end position) (last []kv.DiskChange, err error) {
	opened, err := s.Read()
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	r := opened.(*reader)
	events, err := r.newIter(appendEvent(nil, from), appendEvent(nil, end))
	if err != nil {
		return nil, err
	}
	budget := min(undoBytes, s.dataDir.MemtableBytes/8)
	for valid := events.Last(); valid && budget > 0; valid = events.Prev() {
		m, err := parseEvent(events.Key())
		if err != nil {
			return nil, err
		}
		value, err := events.ValueAndErr()
		if err != nil {
			return nil, err
		}
		c, err := parseChange(value)
		if err == nil {
			err = r.readVersion(c.key, m, false, r.it.SeekGE)
		}
		if err != nil {
			return nil, err
		}
		last = append(last, kv.DiskChange{Key: string(c.key), Before: c.before, Now: r.v})
		budget -= int64(4*entryBytes + 3*len(c.key))
	}
	return last, events.Error()
}

// undo rolls back changes, which are sorted newest first, in one batch.
func (s *store) undo(changes []kv.DiskChange) error {
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	inverse := make([]kv.DiskChange, len(changes))
	for i, c := range changes {
		w.key = appendVersion(w.key[:0], c.Key, &c.Now)
		w.delete()
		w.key = appendEvent(w.key[:0], position{c.Now.ModRevision, c.Now.Sub})
		w.delete()
		inverse[i] = kv.DiskChange{Key: c.Key, Before: c.Now, Now: c.Before}
		//mutant:skip disk-undo-keeps-lease
		w.lease(&inverse[i])
	}
	s.awaitCapacity(w.bytes())
	_, err := s.commitCounted(&w, inverse)
	return err
}

// newestRevision returns the current revision, or the next one if the store has a part of it.
func (s *store) newestRevision() (int64, error) {
	current := s.state.Current
	events, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: appendEvent(nil, position{mod: current + 1}),
		UpperBound: appendEvent(nil, position{mod: current + 2}),
	})
	if err != nil {
		return 0, err
	}
	if events.First() {
		current++
	}
	return current, events.Close()
}
