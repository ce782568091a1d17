package kv

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// backlog is a write-behind buffer: the commands that are visible to readers but not yet written to the disk. Their
// changes are in recent. A crash loses the backlog like any unsynced data: whole commands, the newest first.
type backlog struct {
	bulkBytes  int  // size at which the backlog is written
	background bool // a background goroutine writes it

	mu      sync.Mutex
	state   DiskState // after the last command
	end     position  // the position after the last change
	notes   []DiskNote
	bytes   int  // zero: the backlog is empty
	started bool // a goroutine is about to write

	writing sync.Mutex // held from take until the write finishes, so that batches reach the disk in order
	from    position   // guarded by writing: the first change that is not written
	changes []DiskChange

	written  atomic.Int64 // the disk has all revisions up to this one
	writes   atomic.Int64 // number of batches written
	followed atomic.Int64 // a Follower has read up to this revision
}

const (
	// backlogBulks bounds the backlog during a write, as a multiple of bulkBytes. Beyond it, Apply waits for the disk.
	backlogBulks = 4
	// changesReusedMax is how many changes a batch may have for the next one to reuse its memory.
	changesReusedMax = 8192
)

func (b *backlog) open(disk Disk) {
	b.bulkBytes, b.background = disk.Bulk()
	current := disk.State().Current
	b.from = position{mod: current + 1}
	b.written.Store(current)
}

// add adds commands of the given size, whose changes precede end. It returns the new size of the backlog.
func (b *backlog) add(state DiskState, end position, notes []DiskNote, bytes int) int {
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

// take empties the backlog and returns its contents. It returns false if the backlog was empty.
func (b *backlog) take() (batch DiskBatch, end position, ok bool) {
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

// writeBacklog returns once all commands added so far are written to the disk. The caller holds a reference to the
// disk, and does not hold the store's lock.
func (d *onDisk) writeBacklog() error {
	b := &d.backlog
	b.writing.Lock()
	defer b.writing.Unlock()
	//mutant:earlier 2 kv-backlog-taken-before-the-lock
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
	err := d.disk.CommitNow(&batch)
	if clear(batch.Changes); len(batch.Changes) <= changesReusedMax {
		b.changes = batch.Changes[:0]
	}
	if err != nil {
		return d.fail(fmt.Errorf("kv: write to the store: %w", err))
	}
	b.from = end
	//mutant:earlier 4 kv-batch-counted-before-its-write
	//mutant:later 2 kv-batch-counted-after-eviction
	b.writes.Add(1) // before recent evicts these changes, or a lookup could miss them in a stale cachedReader
	//mutant:earlier 5 kv-revision-written-before-its-batch
	//mutant:replace batch.State.Current b.state.Current kv-newer-backlog-counts-as-written
	b.written.Store(batch.State.Current)
	d.recent.markWritten(blocks, end, b.followed.Load())
	return nil
}

// throttle slows Apply down to the speed of the disk. The caller holds the lock, which may be released meanwhile.
func (s *Store) throttle(bytes int) error {
	d := s.disk
	d.unpaced += bytes
	if d.unpaced < d.backlog.bulkBytes {
		return nil
	}
	bytes, d.unpaced = d.unpaced, 0
	s.mu.Unlock()
	defer s.mu.Lock()
	if err := d.disk.AwaitRoom(bytes); err != nil {
		return d.fail(fmt.Errorf("kv: write to the store: %w", err))
	}
	return nil
}

// inBackground runs f in a goroutine that holds a reference to the disk, or synchronously if the disk allows no
// background work. The caller holds a reference.
func (d *onDisk) inBackground(f func()) {
	if !d.backlog.background || !d.acquire() {
		f()
		return
	}
	go func() {
		defer d.release()
		f()
	}()
}
