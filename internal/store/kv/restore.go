package kv

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// Restore replaces the state with a snapshot, which it reads to EOF. After an error the store is unchanged.
//
// Restore validates the snapshot, and rejects any state that commands could not have produced. It also rejects a
// snapshot that is older than the store, because revisions never decrease. It wraps the errors of the reader. If the
// snapshot is truncated, the error is io.ErrUnexpectedEOF.
//
// Restore must not run concurrently with Apply. Reads continue meanwhile, and see the old state until the new one is
// complete. Reads and snapshots that started earlier see the old state until they finish. The new state is written next
// to the old one, which is kept until the new one is durable. So the disk must have space for both.
func (s *Store) Restore(r io.Reader) error { return s.RestoreAt(r, 0, 0) }

// RestoreAt implements balsa.RestorerAt. It is Restore, and stores the applied index and term with the state. r may
// also be another member's checkpoint.
func (s *Store) RestoreAt(r io.Reader, i balsa.Index, t balsa.Term) error {
	old := s.backend
	_ = old.writeBacklog() // reads in progress must not write to a replaced disk; the store records the error
	next, err := successorFor(old.disk, r)
	if err != nil {
		return fmt.Errorf("kv: restore snapshot: %w", err)
	}
	var restored state
	loader := &diskLoader{disk: next, isSorted: next.SortDir() != "", index: uint64(i), term: uint64(t)}
	if files, ok := r.(*checkpoint.Received); ok {
		restored, err = openCheckpoint(next, files.Applied, i, t, old.recent.bytesMax)
	} else if restored, err = readSnapshot(r, loader); err == nil {
		restored.backend = newBackend(next, old.recent.bytesMax)
	}
	if err == nil {
		err = s.checkRestore(&restored)
	}
	if err == nil {
		err = next.Succeed()
	}
	if err != nil {
		return fmt.Errorf("kv: restore snapshot: %w", errors.Join(err, next.Close()))
	}
	restored.backend.partBytes = old.partBytes
	s.replace(restored)
	old.release()
	return nil
}

// checkRestore rejects a state that is older than s. Only the apply goroutine calls it, so it needs no lock.
func (s *state) checkRestore(restored *state) error {
	if restored.current < s.current || restored.compacted < s.compacted || restored.leases.granted < s.leases.granted ||
		restored.alarms.requests < s.alarms.requests || restored.authRevision() < s.authRevision() {
		return fmt.Errorf("the snapshot (%v) is behind the store (%v): to roll back, restore it into an empty store",
			restored, s)
	}
	return nil
}

// replace replaces the state as a whole.
func (s *Store) replace(restored state) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.state = restored
	s.restores++
	s.makeVisible()
	s.gauges.update(&s.state)
	s.notify()
}

// String describes the state's revisions and counters.
func (s *state) String() string {
	return fmt.Sprintf("revision %d, compacted at %d, after %d leases, %d alarm requests and %d auth changes",
		s.current, s.compacted, s.leases.granted, s.alarms.requests, s.authRevision())
}

// successorFor returns the disk that r is restored to: an empty one, unless r is a checkpoint.
func successorFor(old Disk, r io.Reader) (Disk, error) {
	if files, ok := r.(*checkpoint.Received); ok {
		return old.SuccessorFrom(files)
	}
	return old.Successor()
}

// openCheckpoint opens the state in a checkpoint whose sender had the given applied index. It replaces the stored index
// and term with i and t.
func openCheckpoint(disk Disk, applied, i balsa.Index, t balsa.Term, cacheBytes int64) (state, error) {
	stored := disk.State()
	if stored.Index != uint64(applied) { // the commands in between would be skipped, or applied twice
		return state{}, fmt.Errorf("the received store files have applied index %d, but their sender announced %d",
			stored.Index, applied)
	}
	stored.Index, stored.Term = uint64(i), uint64(t)
	if err := disk.Commit(&DiskBatch{State: stored}); err != nil {
		return state{}, err
	}
	return openState(disk, cacheBytes)
}

// diskLoader writes the keys of a snapshot to an empty disk.
type diskLoader struct {
	disk        Disk
	isSorted    bool   // the versions go to Disk.AddSorted instead of batch
	index, term uint64 // the position of the snapshot in the log
	batch       DiskBatch
	bytes       int
	changesMax  int // maximum changes per batch; zero means loadChangesMax
}

// A restore writes a snapshot to the disk in batches of at most this many versions and bytes.
const (
	loadChangesMax = 4096
	loadBytesMax   = 4 << 20
)

func (l *diskLoader) add(c DiskChange) error {
	if l.isSorted {
		return l.disk.AddSorted(c)
	}
	l.batch.Changes, l.bytes = append(l.batch.Changes, c), l.bytes+len(c.Key)+c.Now.Length
	if len(l.batch.Changes) < cmp.Or(l.changesMax, loadChangesMax) && l.bytes < loadBytesMax {
		return nil
	}
	return l.commit()
}

func (l *diskLoader) commit() error {
	err := l.disk.Commit(&l.batch)
	clear(l.batch.Changes)
	l.batch.Changes, l.bytes = l.batch.Changes[:0], 0
	return err
}

// finish writes the metadata, and checks that no change is missing.
func (l *diskLoader) finish(s *state) error {
	first := max(s.compacted, 1)
	order := changeOrder{first: first, at: position{mod: first}}
	if l.isSorted {
		return cmp.Or(l.disk.EndSorted(order.next), order.end(s.current), l.writeMetadata(s))
	}
	if err := l.writeMetadata(s); err != nil {
		return err
	}
	return readFrom(l.disk, func(r DiskReader) (missing error) {
		err := r.Changes(first+1, s.current, false, func(_ []byte, v *Stored) bool {
			missing = order.next(v.ModRevision, v.Sub)
			return missing == nil
		})
		return cmp.Or(err, missing, order.end(s.current))
	})
}

// writeMetadata commits the DiskState and the notes.
func (l *diskLoader) writeMetadata(s *state) error {
	l.batch.State = DiskState{
		Index: l.index, Term: l.term, Current: s.current, Compacted: s.compacted,
		Keys: int64(s.keyCount), Bytes: s.bytes,
	}
	l.batch.Notes = s.encodeNotes(s.allNotes())
	return l.commit()
}

// changeOrder checks that each revision after first has changes, with consecutive sub-revisions from 0.
type changeOrder struct {
	first int64
	at    position
}

func (o *changeOrder) next(revision int64, sub int32) error {
	if revision <= o.first {
		return nil
	}
	now := position{revision, sub}
	if now != o.at.next() && now != (position{mod: o.at.mod + 1}) {
		return fmt.Errorf("its history has a gap or a duplicate: the change at %v follows %v", now, o.at)
	}
	o.at = now
	return nil
}

func (o *changeOrder) end(current int64) error {
	if o.at.mod != current {
		return fmt.Errorf("it is at revision %d, but its history ends at revision %d", current, o.at.mod)
	}
	return nil
}
