package kv

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// restoreOnDisk is Restore for an on-disk store. The new state is written next to the old one, which is kept until the
// new one is durable.
func (s *Store) restoreOnDisk(r io.Reader, i balsa.Index, t balsa.Term) error {
	old := s.disk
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
		restored.disk = newOnDisk(next, old.recent.bytesMax)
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
	restored.disk.partBytes = old.partBytes
	s.replace(restored)
	old.release()
	return nil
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
		return state{}, fmt.Errorf("the checkpoint's files are at entry %d instead of %d", stored.Index, applied)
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
		Keys: int64(s.keys.present), Bytes: s.bytes,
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
		return fmt.Errorf("it has no change between change %d of revision %d and change %d of revision %d",
			o.at.sub, o.at.mod, now.sub, now.mod)
	}
	o.at = now
	return nil
}

func (o *changeOrder) end(current int64) error {
	if o.at.mod != current {
		return fmt.Errorf("it has no change for revision %d", o.at.mod+1)
	}
	return nil
}

// loadOnDisk writes a version of l.chain. The chain keeps only the latest version, to validate the next one.
func (l *loader) loadOnDisk(d *decoder, v version, last bool) {
	change := (&keyChange{l.chain.key, v, l.chain.latest}).onDisk()
	if err := l.disk.add(change); err != nil && d.err == nil {
		d.err = err
	}
	l.bytes += change.Now.Bytes(len(change.Key))
	if l.chain.latest = v; last {
		l.keys.present += presence(&v)
		l.chain = nil
	}
}
