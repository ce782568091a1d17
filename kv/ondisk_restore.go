package kv

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
)

// restoreOnDisk is Restore for a store on a disk. The new state is written beside the old one, which stays until the
// new one is durable.
func (s *Store) restoreOnDisk(r io.Reader, i balsa.Index, t balsa.Term) error {
	old := s.disk
	_ = old.writeBacklog() // reads in progress must not write to a disk that was succeeded; the error is kept
	next, err := successorFor(old.disk, r)
	if err != nil {
		return fmt.Errorf("kv: restore snapshot: %w", err)
	}
	var restored state
	loader := &diskLoader{disk: next, bulk: bulkOf(next), index: uint64(i), term: uint64(t)}
	if files, ok := r.(*checkpoint.Received); ok {
		restored, err = openCheckpoint(next, files.Applied, i, t, old.recent.bytesMax)
	} else if restored, err = readSnapshot(r, loader); err == nil {
		restored.disk = newOnDisk(next, old.recent.bytesMax)
	}
	if err == nil {
		err = s.precedes(&restored)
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

// checkpointDisk is a Disk that can use the files of another member's.
type checkpointDisk interface {
	// SuccessorFrom is Successor for a disk that has the files of a checkpoint.
	SuccessorFrom(*checkpoint.Received) (Disk, error)
}

// successorFor returns the disk that r is restored to: an empty one, unless r is a checkpoint.
func successorFor(old Disk, r io.Reader) (Disk, error) {
	files, ok := r.(*checkpoint.Received)
	if !ok {
		return old.Successor()
	}
	if d, ok := old.(checkpointDisk); ok {
		return d.SuccessorFrom(files)
	}
	return nil, errors.New("it consists of another member's files, which this disk cannot use: open it with kv/disk")
}

// openCheckpoint returns the state in the files of a checkpoint, whose sender had applied the given entry. It records
// index i and term t instead.
func openCheckpoint(disk Disk, applied, i balsa.Index, t balsa.Term, cacheBytes int64) (state, error) {
	on := disk.State()
	if on.Index != uint64(applied) { // the commands in between would be skipped, or applied twice
		return state{}, fmt.Errorf("the checkpoint's files are at entry %d instead of %d", on.Index, applied)
	}
	on.Index, on.Term = uint64(i), uint64(t)
	if err := disk.Commit(&DiskBatch{State: on}); err != nil {
		return state{}, err
	}
	return openState(disk, cacheBytes)
}

// diskLoader writes the keys of a snapshot to an empty disk.
type diskLoader struct {
	disk        Disk
	bulk        sortedDisk // if set, it gets the versions instead of batch
	index, term uint64     // the position of the snapshot in the log
	batch       DiskBatch
	bytes       int
	most        int // changes in a batch; zero: loadChangesMax
}

// A restore writes a snapshot to the disk in batches of at most this many versions and bytes.
const (
	loadChangesMax = 4096
	loadBytesMax   = 4 << 20
)

func (l *diskLoader) add(c DiskChange) error {
	if l.bulk != nil {
		return l.bulk.AddSorted(c)
	}
	l.batch.Changes, l.bytes = append(l.batch.Changes, c), l.bytes+len(c.Key)+c.Now.Length
	if len(l.batch.Changes) < cmp.Or(l.most, loadChangesMax) && l.bytes < loadBytesMax {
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

// finish writes what is no key, and checks that no change is missing.
func (l *diskLoader) finish(s *state) error {
	first := max(s.compacted, 1)
	order := changeOrder{first: first, at: moment{mod: first}}
	if l.bulk != nil {
		return cmp.Or(l.bulk.EndSorted(order.next), order.end(s.current), l.write(s))
	}
	if err := l.write(s); err != nil {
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

// write writes what is no key.
func (l *diskLoader) write(s *state) error {
	l.batch.State = DiskState{
		Index: l.index, Term: l.term, Current: s.current, Compacted: s.compacted,
		Keys: int64(s.keys.present), Bytes: s.bytes,
	}
	l.batch.Notes = s.write(s.everyNote())
	return l.commit()
}

// changeOrder checks that each revision after the first has its changes, numbered from 0.
type changeOrder struct {
	first int64
	at    moment
}

func (o *changeOrder) next(revision int64, sub int32) error {
	if revision <= o.first {
		return nil
	}
	now := moment{revision, sub}
	if now != o.at.next() && now != (moment{mod: o.at.mod + 1}) {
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

// loadOnDisk writes a version of l.chain. The chain keeps only the latest, by which the next one is checked.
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
