package disk

import (
	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

// undoBytes is about how much one batch of Undo takes in a memtable.
const undoBytes = 1 << 20

// Undo removes the versions of the revision after the current one: the parts of a command that a crash has interrupted.
// It goes from the last change to the first, so a crash in the middle leaves what fewer parts would have left.
func (s *store) Undo() error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	revision := s.State().Current + 1
	for end := (moment{mod: revision + 1}); end.mod > revision || end.sub > 0; {
		last, err := s.lastChanges(moment{mod: revision}, end)
		if err != nil {
			s.fail(err)
		}
		if err != nil || len(last) == 0 {
			break
		}
		if err := s.undo(last); err != nil {
			return err
		}
		end = moment{revision, last[len(last)-1].Now.Sub}
	}
	s.written.Store(revision - 1)
	return s.stopped()
}

// lastChanges returns the last changes in [from, end), the newest first, without their values.
func (s *store) lastChanges(from, end moment) (last []kv.DiskChange, err error) {
	opened, err := s.Read()
	if err != nil {
		return nil, err
	}
	defer opened.Close()
	r := opened.(*reader)
	events, err := r.also(appendEvent(nil, from), appendEvent(nil, end))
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

// undo takes back changes, which come the newest first, in one batch.
func (s *store) undo(changes []kv.DiskChange) error {
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	inverse := make([]kv.DiskChange, len(changes))
	for i, c := range changes {
		w.key = appendVersion(w.key[:0], c.Key, &c.Now)
		w.delete()
		w.key = appendEvent(w.key[:0], moment{c.Now.ModRevision, c.Now.Sub})
		w.delete()
		inverse[i] = kv.DiskChange{Key: c.Key, Before: c.Now, Now: c.Before}
		//mutant:skip disk-undo-keeps-lease
		w.lease(&inverse[i])
	}
	s.makeRoom(w.bytes())
	return s.commitCounted(&w, inverse)
}

// newestRevision returns the revision after the current one if the store has a part of that, and else the current one.
func (s *store) newestRevision() (int64, error) {
	current := s.state.Current
	events, err := s.db.NewIter(&pebble.IterOptions{
		LowerBound: appendEvent(nil, moment{mod: current + 1}), UpperBound: appendEvent(nil, moment{mod: current + 2}),
	})
	if err != nil {
		return 0, err
	}
	if events.First() {
		current++
	}
	return current, events.Close()
}
