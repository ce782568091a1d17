package kv

import (
	"fmt"
	"sync"
	"sync/atomic"
)

// backlog is a write-behind buffer: the commands that are visible to readers but not yet written to the disk. It has
// their notes and their DiskState. Their changes are those in [from, end) of recent's tail.
//
// The applier adds to it. Any goroutine may write it, as one batch: a background goroutine once it reaches bulkBytes,
// or a reader that needs its revisions on the disk. Batches reach the disk in order, and end between two commands or
// parts. So a crash loses the backlog like any unsynced data: whole commands, the newest first.
//
// For example, the disk has revision 8, and the backlog has 9 and 10. A range at revision 10 takes both and writes
// them. Meanwhile the applier adds revision 11. When the write ends, written is 10, and 11 is the new backlog. A second
// range at revision 10 finds written too low during the write, and waits at writing until the disk has the revision.
type backlog struct {
	// Set by open, from Disk.Bulk.
	bulkBytes  int  // size at which the backlog is written
	background bool // a background goroutine writes it; otherwise the applier does

	mu      sync.Mutex
	state   DiskState  // after the last command that was added
	end     position   // after the last change that was added
	notes   []DiskNote // added since the last take, in order; a later note replaces an earlier one of its name
	bytes   int        // approximate size of all that was added since the last take; zero only if nothing was
	started bool       // a background write has been started, and has not taken the backlog yet

	writing sync.Mutex   // held from take until the write finishes, so that batches reach the disk in order
	from    position     // the disk has all changes before it, and none at or after it
	changes []DiskChange // empty; its memory is reused for the next batch

	written  atomic.Int64 // the disk has all revisions up to this one; it rises only after a write has finished
	writes   atomic.Int64 // number of batches written; a reader that was opened at a lower count lacks changes
	followed atomic.Int64 // a Follower has read up to this revision; the tail keeps later changes if it can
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
func (d *backend) writeBacklog() error {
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
			batch.Changes = append(batch.Changes, block[i].toDiskChange())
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
	d := s.backend
	d.unpaced += bytes
	if d.unpaced < d.backlog.bulkBytes {
		return nil
	}
	bytes, d.unpaced = d.unpaced, 0
	s.mu.Unlock()
	defer s.mu.Lock()
	if err := d.disk.AwaitCapacity(bytes); err != nil {
		return d.fail(fmt.Errorf("kv: write to the store: %w", err))
	}
	return nil
}

// inBackground runs f in a goroutine that holds a reference to the disk, or synchronously if the disk allows no
// background work. The caller holds a reference.
func (d *backend) inBackground(f func()) {
	if !d.backlog.background || !d.acquire() {
		f()
		return
	}
	go func() {
		defer d.release()
		f()
	}()
}
