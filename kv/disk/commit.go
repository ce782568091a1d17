package disk

import (
	"slices"
	"strings"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

// Commit implements kv.Disk.
func (s *store) Commit(batch *kv.DiskBatch) error {
	if err := s.AwaitRoom(int(batchBytes(batch))); err != nil {
		return err
	}
	return s.CommitNow(batch)
}

// AwaitRoom is the first half of Commit: it waits while Pebble's flushes or compactions lag.
func (s *store) AwaitRoom(bytes int) error {
	if err := s.enter(); err != nil {
		return err
	}
	s.makeRoom(int64(bytes))
	return s.leave()
}

// CommitNow is the second half of Commit.
func (s *store) CommitNow(batch *kv.DiskBatch) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.leave()
	for i := range batch.Changes {
		now := &batch.Changes[i].Now
		now.Length = len(now.Value) // with any other length the version would be read as corrupt
	}
	bytes := batchBytes(batch)
	if s.dataDir.isThrottled() {
		s.pace.rests.wrote(bytes)
	}
	if s.isPlaceholder() && s.startWriting() == nil { // the caller has its whole log, and replays it
		if err := s.takeOver(false); err != nil {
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

// bulkBytesMax bounds the wait of a range read for the batch that has the newest writes.
const bulkBytesMax = 1 << 20

// Bulk returns how many bytes of changes a kv.Store should gather for one Commit, and whether it may do so in the
// background. Finding each version's position in a memtable is most of the work, and is much faster for thousands in
// order.
func (s *store) Bulk() (bytes int, background bool) {
	return int(min(s.dataDir.MemtableBytes/16, bulkBytesMax)), !s.dataDir.Deterministic
}

// write gives Pebble a batch of about so many bytes. An error stops the store.
func (s *store) write(batch *kv.DiskBatch, bytes int64) {
	w := writer{b: s.db.NewBatchWithSize(int(bytes), pebble.WithMaxRetainedSizeBytes(4*bulkBytesMax))}
	defer w.b.Close()
	// Pebble searches for a key's position starting from that of the last one. So those that are beside each other come
	// after each other.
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
	if s.commitCounted(&w, batch.Changes) == nil {
		s.written.Store(lastRevision(batch))
	}
}

// lastRevision is the revision at which a read sees all of a batch. If the batch ends with a part of a command, that is
// the one after its current revision: the command reads what it has written.
func lastRevision(batch *kv.DiskBatch) int64 {
	if n := len(batch.Changes); n > 0 && batch.Changes[n-1].Now.ModRevision == batch.State.Current+1 {
		return batch.State.Current + 1
	}
	return batch.State.Current
}

// byKey returns changes in the order of their keys.
func byKey(changes []kv.DiskChange) []*kv.DiskChange {
	sorted := make([]*kv.DiskChange, len(changes))
	for i := range changes {
		sorted[i] = &changes[i]
	}
	slices.SortFunc(sorted, func(a, b *kv.DiskChange) int { return strings.Compare(a.Key, b.Key) })
	return sorted
}

// commitCounted is commit for a batch that may have made and removed keys.
func (s *store) commitCounted(w *writer, changes []kv.DiskChange) error {
	s.counts.mu.Lock()
	defer s.counts.mu.Unlock()
	tooLarge := s.counts.add(w, changes)
	if err := s.commit(w); err != nil || !tooLarge {
		return err
	}
	if err := s.split(changes); err != nil {
		s.fail(err)
	}
	return s.stopped()
}

// commit makes what was written part of the store, at once.
func (s *store) commit(w *writer) error {
	if w.err == nil {
		s.flushEarly(w.bytes())
		w.err = w.b.Commit(pebble.NoSync)
	}
	if w.err != nil {
		s.fail(w.err)
	}
	return s.stopped()
}

// writer fills a batch of Pebble. Its buffers are used again for each key and value.
type writer struct {
	b        *pebble.Batch
	key, val []byte
	err      error // the first
}

func (w *writer) keep(err error) {
	if w.err == nil {
		w.err = err
	}
}

func (w *writer) set(value []byte) { w.keep(w.b.Set(w.key, value, nil)) }
func (w *writer) delete()          { w.keep(w.b.Delete(w.key, nil)) }

// batchBytes is about what a batch takes in a memtable.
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

// event adds what finds the version by its revision and by its lease.
func (w *writer) event(c *kv.DiskChange) {
	w.key = appendEvent(w.key[:0], moment{c.Now.ModRevision, c.Now.Sub})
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
