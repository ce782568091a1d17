package disk

import (
	"slices"

	"github.com/balsa-raft/balsa/internal/store/disk/internal/pebblefmt"
)

// deleteQueue holds the keys of the versions that a trim has found and not yet deleted. Each also implies an event.
//
// They are scattered over the key space, so memtable insertion would dominate the cost of a trim. But a batch of half a
// memtable bypasses the memtable, and is written to a file. So keys are queued until they fill such a bulk batch. A
// smaller remainder is deleted in small batches, because a Commit waits for a batch that goes into the memtable.
//
// Keys leave the queue only up to a mark, because a batch has to record how far the trim has come. With the keys
// [a b c] and the marks {2, up to revision 5} and {1, up to revision 7}, take(1) returns a and b, with the first state.
type deleteQueue struct {
	keys     [][]byte
	marks    []trimMark
	unmarked int // keys after the last mark
	keyBytes int64
	chunk    []byte // buffer for the next keys
}

// trimMark is a point at which a trim can be interrupted.
type trimMark struct {
	keys  int       // since the previous mark
	state trimState // once these are deleted
}

const (
	// eventKeyBytes is the length of an event's key, and sliceBytes the size of a slice header.
	eventKeyBytes, sliceBytes = 2 + positionBytes, 24
	// queueChunkBytes is how much memory for keys is allocated at a time.
	queueChunkBytes = 16 << 10
)

// memoryBytes returns the size of the queue.
func (d *deleteQueue) memoryBytes() int64 { return d.keyBytes + sliceBytes*int64(len(d.keys)) }

// memtableBytes returns the size of a batch that deletes all versions and their events, as Pebble counts it.
func (d *deleteQueue) memtableBytes() int64 {
	return d.keyBytes + (2*pebblefmt.NodeBytes+eventKeyBytes)*int64(len(d.keys))
}

// reserve returns an empty slice to which n bytes can be appended.
func (d *deleteQueue) reserve(n int) []byte {
	if cap(d.chunk) < n {
		d.chunk = make([]byte, 0, max(n, queueChunkBytes))
	}
	return d.chunk
}

// add adds a key that was appended to a slice from reserve.
func (d *deleteQueue) add(key []byte) {
	if len(d.keys) == cap(d.keys) {
		d.keys = slices.Grow(d.keys, len(d.keys)) // append alone would allocate five times the final size
	}
	d.keys, d.chunk = append(d.keys, key), key[len(key):]
	d.keyBytes += int64(len(key))
	d.unmarked++
}

// mark records the trim's progress as of the deletion of all keys queued so far.
func (d *deleteQueue) mark(state trimState) {
	if n := len(d.marks); n > 0 && d.unmarked == 0 {
		d.marks[n-1].state = state
		return
	}
	d.marks, d.unmarked = append(d.marks, trimMark{d.unmarked, state}), 0
}

func (d *deleteQueue) empty() bool { return len(d.marks) == 0 }

// take dequeues keys, one mark at a time, until it has at least n or the queue is empty.
func (d *deleteQueue) take(n int) (keys [][]byte, state trimState) {
	taken := 0
	for len(d.marks) > 0 && taken < n {
		taken, state, d.marks = taken+d.marks[0].keys, d.marks[0].state, d.marks[1:]
	}
	keys, d.keys = d.keys[:taken], d.keys[taken:]
	for _, key := range keys {
		d.keyBytes -= int64(len(key))
	}
	if d.empty() {
		*d = deleteQueue{} // or the keys would stay in memory
	}
	return keys, state
}
