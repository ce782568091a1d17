package disk

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Commit implements kv.Disk.
func (s *store) Commit(batch *kv.DiskBatch) error {
	if err := s.AwaitCapacity(int(batchBytes(batch))); err != nil {
		return err
	}
	return s.CommitNow(batch)
}

// AwaitCapacity applies backpressure, as the first half of Commit: it waits while Pebble's flushes or compactions lag.
func (s *store) AwaitCapacity(bytes int) error {
	if err := s.acquire(); err != nil {
		return err
	}
	s.awaitCapacity(int64(bytes))
	return s.release()
}

// CommitNow is the second half of Commit: it writes the batch without waiting.
func (s *store) CommitNow(batch *kv.DiskBatch) error {
	if err := s.acquire(); err != nil {
		return err
	}
	defer s.release()
	for i := range batch.Changes {
		now := &batch.Changes[i].Now
		now.Length = len(now.Value) // with any other length the version would be read as corrupt
	}
	bytes := batchBytes(batch)
	if s.dataDir.isThrottled() {
		s.pace.throttle.recordWrite(bytes)
	}
	//mutant:skip disk-placeholder-never-takes-over
	//mutant:later disk-placeholder-written-before-it-takes-over
	if s.isPlaceholder() && s.startWriting() == nil { // the caller has its whole log, and replays it
		if err := s.makeCurrent(false); err != nil {
			s.fail(err)
		}
	}
	if s.startWriting() == nil {
		s.write(batch, bytes)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.err == nil {
		s.state = batch.State
	}
	return s.err
}

// bulkBytesMax bounds the batch size, and so how long a range read waits for the newest changes to be written.
const bulkBytesMax = 1 << 20

// Bulk returns how many bytes of changes a kv.Store should buffer for one Commit, and whether it may commit in the
// background. Memtable insertion is most of the work, and is much faster for thousands of versions in key order.
func (s *store) Bulk() (bytes int, background bool) {
	return int(min(s.dataDir.MemtableBytes/16, bulkBytesMax)), !s.dataDir.Deterministic
}

// write writes a batch of approximately the given size to Pebble. An error stops the store.
func (s *store) write(batch *kv.DiskBatch, bytes int64) {
	w := writer{b: s.db.NewBatchWithSize(int(bytes), pebble.WithMaxRetainedSizeBytes(4*bulkBytesMax))}
	defer w.b.Close()
	// Pebble starts each memtable insertion at the previous one, so adjacent keys are written consecutively.
	for i := range batch.Changes {
		w.event(&batch.Changes[i])
	}
	for _, c := range byKey(batch.Changes) {
		w.version(c)
	}
	for _, note := range batch.Notes {
		w.key = appendNote(w.key[:0], note.Name)
		if len(note.Value) == 0 {
			w.delete()
		} else {
			w.set(note.Value)
		}
	}
	w.key = append(w.key[:0], stateKey...)
	//mutant:skip disk-applied-index-not-in-batch
	w.set(appendState(w.val[:0], &batch.State))
	sparse, err := s.commitCounted(&w, batch.Changes)
	if err != nil {
		return
	}
	s.written.Store(lastRevision(batch))
	//mutant:earlier 3 disk-revision-complete-before-its-batch
	s.complete.Store(batch.State.Current)
	s.startListing(sparse)
}

// lastRevision returns the revision at which a read sees all of a batch. If the batch ends with a part of a command,
// that is the current revision plus one, because the command reads its own writes.
func lastRevision(batch *kv.DiskBatch) int64 {
	if n := len(batch.Changes); n > 0 && batch.Changes[n-1].Now.ModRevision == batch.State.Current+1 {
		return batch.State.Current + 1
	}
	return batch.State.Current
}

// byKey returns the changes sorted by key.
func byKey(changes []kv.DiskChange) []*kv.DiskChange {
	sorted := make([]*kv.DiskChange, len(changes))
	for i := range changes {
		sorted[i] = &changes[i]
	}
	slices.SortFunc(sorted, func(a, b *kv.DiskChange) int { return strings.Compare(a.Key, b.Key) })
	return sorted
}

// commitCounted commits a batch that may create and delete keys, and updates the key counts. It returns a key of each
// block that now needs a list.
func (s *store) commitCounted(w *writer, changes []kv.DiskChange) (sparse []string, err error) {
	s.counts.mu.Lock()
	defer s.counts.mu.Unlock()
	sparse, tooLarge := s.counts.add(w, changes)
	if err := s.commit(w); err != nil || !tooLarge {
		return sparse, err
	}
	if err := s.split(changes); err != nil {
		s.fail(err)
	}
	return sparse, s.stopped()
}

// commit is apply after an early flush, if one is due.
func (s *store) commit(w *writer) error {
	s.flushEarly(w.bytes())
	return s.apply(w)
}

// apply applies the writer's batch atomically.
func (s *store) apply(w *writer) error {
	if w.err == nil {
		w.err = w.b.Commit(pebble.NoSync)
	}
	if w.err != nil {
		s.fail(w.err)
	}
	return s.stopped()
}

// writer fills a Pebble batch. Its buffers are reused for each key and value.
type writer struct {
	b        *pebble.Batch
	key, val []byte
	err      error // the first error
}

func (w *writer) setErr(err error) {
	if w.err == nil {
		w.err = err
	}
}

func (w *writer) set(value []byte) { w.setErr(w.b.Set(w.key, value, nil)) }
func (w *writer) delete()          { w.setErr(w.b.Delete(w.key, nil)) }

// batchBytes estimates the size of a batch in a memtable.
func batchBytes(batch *kv.DiskBatch) int64 {
	const changeBytes = 2*entryBytes + 70 // a version and its event, without the key and the value
	n := entryBytes + len(stateKey) + stateBytes
	for i := range batch.Changes {
		c := &batch.Changes[i]
		if n += changeBytes + 2*len(c.Key) + len(c.Now.Value); c.Before.Lease != c.Now.Lease {
			n += entryBytes + len(c.Key)
		}
	}
	for _, note := range batch.Notes {
		n += entryBytes + len(note.Name) + len(note.Value)
	}
	return int64(n)
}

func (w *writer) version(c *kv.DiskChange) {
	w.key = appendVersion(w.key[:0], c.Key, &c.Now)
	w.set(c.Now.Value)
}

// event adds the records that index the version by revision and by lease.
func (w *writer) event(c *kv.DiskChange) {
	w.key = appendEvent(w.key[:0], position{c.Now.ModRevision, c.Now.Sub})
	w.val = appendChange(w.val[:0], c)
	w.set(w.val)
	w.lease(c)
}

// lease moves the key to the lease of its new version.
func (w *writer) lease(c *kv.DiskChange) {
	if c.Before.Lease == c.Now.Lease {
		return
	}
	//mutant:false disk-key-keeps-its-old-lease
	if c.Before.Lease != 0 {
		w.key = appendLeased(w.key[:0], c.Before.Lease, c.Key)
		w.delete()
	}
	if c.Now.Lease != 0 {
		w.key = appendLeased(w.key[:0], c.Now.Lease, c.Key)
		w.set(nil)
	}
}
