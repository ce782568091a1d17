package disk

import (
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/kv"
)

// backlog is batches that were committed, and that Pebble does not have yet.
//
// To find the place of each version in a memtable is most of a Commit's work, and that is much less for thousands in
// the order of their keys. So while nobody reads, batches are joined, and written beside the next ones. Whatever reads
// or syncs calls settle first. A crash takes the backlog as it takes the memtable: whole batches, the newest ones.
type backlog struct {
	bytesMax int64

	read    atomic.Bool  // somebody has since the last Commit, and most likely will before the next
	pending atomic.Int64 // batches that were added, and are not written

	writing sync.Mutex // held from when batches are taken until Pebble has them; else they could pass each other
	spare   joined     // guarded by writing: those that are being written, and then their memory

	mu      sync.Mutex
	waiting joined
}

// A backlog is full with backlogBatches, or with one in backlogShare of a memtable's bytes. A read that follows
// a time without any may wait until two are written. The number keeps that short where batches are small.
const backlogBatches, backlogShare = 64, 16

// joined is several batches as one.
type joined struct {
	kv.DiskBatch
	values  []byte // copies: the caller of Commit may use its own again
	batches int
	bytes   int64
}

func (j *joined) add(batch *kv.DiskBatch, bytes int64) {
	for _, c := range batch.Changes {
		c.Now.Value = j.keep(c.Now.Value)
		j.Changes = append(j.Changes, c)
	}
	for _, note := range batch.Notes {
		j.Notes = append(j.Notes, kv.DiskNote{Name: note.Name, Value: j.keep(note.Value)})
	}
	j.State, j.batches, j.bytes = batch.State, j.batches+1, j.bytes+bytes
}

func (j *joined) keep(value []byte) []byte {
	began := len(j.values)
	j.values = append(j.values, value...)
	return j.values[began:]
}

func (j *joined) empty() {
	clear(j.Changes)
	clear(j.Notes)
	*j = joined{DiskBatch: kv.DiskBatch{Changes: j.Changes[:0], Notes: j.Notes[:0]}, values: j.values[:0]}
}

// takes reports whether a batch of so many bytes should wait for others.
func (b *backlog) takes(bytes int64) bool { return !b.read.Swap(false) && bytes < b.bytesMax/2 }

// add adds a batch, and reports whether the backlog is full.
func (b *backlog) add(batch *kv.DiskBatch, bytes int64) (full bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending.Add(1)
	b.waiting.add(batch, bytes)
	return b.waiting.batches >= backlogBatches || b.waiting.bytes >= b.bytesMax
}

// take waits until the batches before are written, and takes all that wait. writeTaken must follow.
func (b *backlog) take() {
	b.writing.Lock()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.waiting, b.spare = b.spare, b.waiting
}

// writeTaken writes what take has taken. An error stops the store.
func (s *store) writeTaken() {
	b := &s.backlog
	defer b.writing.Unlock()
	if b.spare.batches > 0 && s.stopped() == nil {
		s.write(&b.spare.DiskBatch, b.spare.bytes)
	}
	b.pending.Add(-int64(b.spare.batches))
	b.spare.empty()
}

// settle returns once Pebble has all that was committed, or the store has stopped.
func (s *store) settle() error {
	if s.backlog.pending.Load() > 0 {
		s.backlog.take()
		s.writeTaken()
	}
	return s.stopped()
}

// settleBeside is settle, but it waits only for the batches that are being written already.
func (s *store) settleBeside() {
	if s.folder.Deterministic || s.enter() != nil {
		_ = s.settle() // the store keeps the error
		return
	}
	s.backlog.take()
	go func() {
		defer s.leave()
		s.writeTaken()
	}()
}
