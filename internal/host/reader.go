package host

import (
	"errors"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/internal/storage/wal"
	"github.com/balsa-raft/balsa/raft"
)

// Reader reads old entries back from the log for this member's state machine.
type Reader struct {
	host  *Host
	inbox *queue.Inbox[loadWork]
	batch []loadWork // scratch
}

type loadWork struct {
	group *Group
	load  raft.Load
}

// Step reads all requested entries. It reports whether there is more to do.
func (r *Reader) Step() (more bool) {
	r.batch = r.inbox.Take(r.batch)
	for _, w := range r.batch {
		r.host.load(w)
	}
	return !r.inbox.Empty()
}

// load reads entries from the WAL for the core, and returns their size in bytes.
func (h *Host) load(w loadWork) (bytes int64) {
	if h.Err() != nil {
		return 0
	}
	es, err := h.log.Entries(w.group.id, w.load.From, w.load.To, w.load.MaxBytes)
	if err != nil && w.isRepairable(err) {
		bytes = int64(w.load.MaxBytes) // the core asks again at once, until the entries are compacted
	} else if err != nil && !errors.Is(err, wal.ErrNotFound) { // not found: superseded since the core asked
		// Durable entries cannot be read. The WAL is corrupt, and the member must not continue as if it had them.
		h.fail(err)
		return 0
	}
	for i := range es {
		bytes += int64(es[i].Size())
	}
	h.shard.inbox.Put(input{kind: inputLoaded, group: w.group, load: w.load, entries: es}, 0, 0)
	return bytes
}

// isRepairable reports whether the host can continue after it has failed to read entries: they are committed, and were
// for a peer, which gets a snapshot instead.
func (w loadWork) isRepairable(err error) bool {
	var corrupt *wal.CorruptError
	if errors.Is(err, wal.ErrFailed) || !errors.As(err, &corrupt) {
		return false
	}
	isForPeer := w.load.For != 0
	return isForPeer && corrupt.Lost[0].Last <= w.group.Status().CommitIndex
}
