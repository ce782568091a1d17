package kv

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// bulkDisk is a Disk that is much faster with large batches. Any other Disk gets the changes of each Apply at once.
type bulkDisk interface {
	// Bulk returns about how many bytes a batch should have, and whether a goroutine of the store may use the disk. If
	// not, the same calls of the store make the same calls of the disk.
	Bulk() (bytes int, background bool)
	// AwaitRoom and CommitNow are the halves of Commit. Only Apply waits for a disk that lags: a range read that writes
	// the backlog must not.
	AwaitRoom(bytes int) error
	CommitNow(b *DiskBatch) error
}

// backlog is the commands that readers see and that the disk does not have yet. Their changes are in recent. A crash
// loses the backlog as it loses what the disk has not synced: whole commands, the newest first.
type backlog struct {
	bulk       bulkDisk // nil: each Apply writes it
	bulkBytes  int      // from so many on it is written
	background bool     // by a goroutine of its own

	mu      sync.Mutex
	state   DiskState // after the last command
	end     moment    // of its changes
	notes   []DiskNote
	bytes   int  // zero: there is no backlog
	started bool // a goroutine is about to write

	writing sync.Mutex // held until the disk has what was taken, or batches could pass each other
	from    moment     // guarded by writing: the first change that is not written
	changes []DiskChange

	written  atomic.Int64 // the disk has all revisions up to this one
	writes   atomic.Int64 // how many batches it has got
	followed atomic.Int64 // a Follower has read up to this revision
}

const (
	// backlogBulks is how many bulks may wait while one is written. Then Apply waits for the disk.
	backlogBulks = 4
	// changesReusedMax is how many changes a batch may have for the next one to reuse its memory.
	changesReusedMax = 8192
)

func (b *backlog) open(disk Disk) {
	if b.bulk, _ = disk.(bulkDisk); b.bulk != nil {
		b.bulkBytes, b.background = b.bulk.Bulk()
	}
	current := disk.State().Current
	b.from = moment{mod: current + 1}
	b.written.Store(current)
}

// add adds commands, which take so many bytes and whose changes end at a moment. It returns the bytes of the backlog.
func (b *backlog) add(state DiskState, end moment, notes []DiskNote, bytes int) int {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state, b.end, b.notes, b.bytes = state, end, append(b.notes, notes...), b.bytes+max(bytes, 1)
	return b.bytes
}

func notesBytes(notes []DiskNote) (bytes int) {
	for _, note := range notes {
		bytes += 100 + len(note.Name) + len(note.Value)
	}
	return bytes
}

// take empties the backlog. It returns false if that was empty.
func (b *backlog) take() (batch DiskBatch, end moment, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	batch, end, ok = DiskBatch{Notes: b.notes, State: b.state}, b.end, b.bytes > 0
	b.notes, b.bytes, b.started = nil, 0, false
	return batch, end, ok
}

// start reports whether the caller is the first to start a write of the backlog.
func (b *backlog) start() (first bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	first, b.started = !b.started, true
	return first
}

// writeBacklog returns once the disk has all commands that were added before. The caller holds the disk open, and does
// not hold the store's lock.
func (d *onDisk) writeBacklog() error {
	b := &d.backlog
	b.writing.Lock()
	defer b.writing.Unlock()
	batch, end, ok := b.take()
	if err := d.failed(); err != nil || !ok {
		return err
	}
	blocks, _ := d.recent.changes(nil, b.from, end)
	batch.Changes = b.changes
	for _, block := range blocks {
		for i := range block {
			batch.Changes = append(batch.Changes, block[i].onDisk())
		}
	}
	commit := d.disk.Commit
	if b.bulk != nil {
		commit = b.bulk.CommitNow
	}
	err := commit(&batch)
	if clear(batch.Changes); len(batch.Changes) <= changesReusedMax {
		b.changes = batch.Changes[:0]
	}
	if err != nil {
		return d.fail(fmt.Errorf("kv: write to the store: %w", err))
	}
	b.from = end
	b.writes.Add(1) // before recent forgets anything, or a kept reader would be asked for what it lacks
	b.written.Store(batch.State.Current)
	d.recent.wrote(blocks, end, b.followed.Load())
	return nil
}

// awaitRoom slows Apply down to the speed of the disk. The caller holds the lock, which may be released meanwhile.
func (s *Store) awaitRoom(bytes int) error {
	d := s.disk
	if d.unpaced += bytes; d.backlog.bulk == nil || d.unpaced < d.backlog.bulkBytes {
		return nil
	}
	bytes, d.unpaced = d.unpaced, 0
	s.mu.Unlock()
	defer s.mu.Lock()
	if err := d.backlog.bulk.AwaitRoom(bytes); err != nil {
		return d.fail(fmt.Errorf("kv: write to the store: %w", err))
	}
	return nil
}

// inBackground runs f in a goroutine that holds the disk open, or at once if the disk allows none. The caller holds the
// disk open.
func (d *onDisk) inBackground(f func()) {
	if !d.backlog.background || !d.hold() {
		f()
		return
	}
	go func() {
		defer d.release()
		f()
	}()
}
