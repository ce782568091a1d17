package disk

// doomed is keys that a trim has found and not deleted yet.
//
// They lie all over the store, and to find the position of each in a memtable would be most of the trim's work. But a
// batch of half a memtable never gets there: Pebble sorts it, and writes it to a file. So keys are gathered until they
// are such a bulk. What is left at the end is deleted a little at a time, because a Commit waits for a batch that goes
// into the memtable.
type doomed struct {
	keys     [][]byte
	marks    []trimMark
	unmarked int    // keys after the last mark
	bytes    int64  // of the keys, as Pebble counts them
	chunk    []byte // for the next keys
}

// trimMark is a point at which a trim can be interrupted.
type trimMark struct {
	keys  int       // since the mark before
	state trimState // once these are deleted
}

const (
	// nodeBytes is how much space Pebble asks for in a memtable for an entry, beside its key and value, at least.
	nodeBytes = 190
	// doomedChunkBytes is how much memory for keys is taken at a time.
	doomedChunkBytes = 16 << 10
)

// reserve returns an empty slice to which n bytes can be appended.
func (d *doomed) reserve(n int) []byte {
	if cap(d.chunk) < n {
		d.chunk = make([]byte, 0, max(n, doomedChunkBytes))
	}
	return d.chunk
}

// add adds a key that was appended to a slice from reserve.
func (d *doomed) add(key []byte) {
	d.keys, d.chunk = append(d.keys, key), key[len(key):]
	d.bytes += nodeBytes + int64(len(key))
	d.unmarked++
}

// mark says how far the trim is once all keys so far are deleted.
func (d *doomed) mark(state trimState) {
	if n := len(d.marks); n > 0 && d.unmarked == 0 {
		d.marks[n-1].state = state
		return
	}
	d.marks, d.unmarked = append(d.marks, trimMark{d.unmarked, state}), 0
}

func (d *doomed) empty() bool { return len(d.marks) == 0 }

// take takes the keys up to the first mark, and up to later ones while they are fewer than n.
func (d *doomed) take(n int) (keys [][]byte, state trimState) {
	taken := 0
	for len(d.marks) > 0 && taken < n {
		taken, state, d.marks = taken+d.marks[0].keys, d.marks[0].state, d.marks[1:]
	}
	keys, d.keys = d.keys[:taken], d.keys[taken:]
	for _, key := range keys {
		d.bytes -= nodeBytes + int64(len(key))
	}
	if d.empty() {
		*d = doomed{} // or the keys would stay in memory
	}
	return keys, state
}
