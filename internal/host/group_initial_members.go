package host

import (
	"bytes"
	"sync"

	"github.com/balsa-raft/balsa/internal/host/directory"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// joinMembers returns the initial members that a group is joined with: the given ones, or else the stored ones. record
// is for saveInitialMembers; nil if there is nothing to save.
func (h *Host) joinMembers(id raft.GroupID, given raft.Configuration) (c raft.Configuration, record []byte, _ error) {
	if !h.config.KeepInitialMembers || id >= directory.InitialMembersIDs {
		return given, nil, nil
	}
	kept, found, err := directory.ReadInitialMembers(h.log, id)
	switch {
	case kept.Change == bootstrapped.Change && len(kept.Members) == 0:
		return raft.Configuration{}, nil, err
	case err != nil || found && len(given.Members) == 0:
		return kept, nil, err
	case h.hasEntries(id):
		return given, nil, nil
	}
	record = directory.InitialMembersRecord(id, given)
	if found && bytes.Equal(record, directory.InitialMembersRecord(id, kept)) {
		record = nil
	}
	return given, record, nil
}

// joinQueue is group commit for the records of Join. It bypasses the writer, because a simulator calls Join between two
// steps. It holds one record for each waiting call.
type joinQueue struct {
	writing chan struct{} // semaphore, held while a batch is written

	mu   sync.Mutex
	next *joinBatch // nil if no record waits
}

type joinBatch struct {
	saves []wal.Save
	done  chan struct{}
	err   error // written before done is closed
}

// saveInitialMembers makes a group's record durable, unless it is nil.
func (h *Host) saveInitialMembers(id raft.GroupID, record []byte) error {
	if record == nil {
		return nil
	}
	q := &h.joins
	b := q.add(directory.InitialMembersSave(directory.InitialMembersID(id), record))
	select {
	case <-b.done:
	case q.writing <- struct{}{}:
		if q.take(b) {
			b.err = h.log.Append(b.saves)
			close(b.done)
			h.preparer.wake()
		}
		<-q.writing
	}
	return b.err
}

func (q *joinQueue) add(s wal.Save) *joinBatch {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.next == nil {
		q.next = &joinBatch{done: make(chan struct{})}
	}
	q.next.saves = append(q.next.saves, s)
	return q.next
}

// take closes b to further records. It reports false if another call has already written b.
func (q *joinQueue) take(b *joinBatch) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	isNext := q.next == b
	if isNext {
		q.next = nil
	}
	return isNext
}
