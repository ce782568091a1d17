package kv

// keyFilter is a Bloom filter of the keys that exist and are not in the index. A put of a new key then needs no disk
// read, also in a store that is much larger than memory.
//
// It is incomplete after a restart or an overflow. A scan of all keys then rebuilds it for the store's current size:
// see backend.rebuildFilter.
type keyFilter struct {
	words    []uint64
	wordsMax int64
	keys     int64 // number of keys added

	complete   bool
	rebuilding bool
	misses     int64 // disk reads that a complete filter would have saved
}

const (
	// keysPerWord gives 3 % false positives in a full filter.
	keysPerWord = 8
	// Scanning scannedPerMiss keys costs about as much as four misses. A workload that creates few keys never scans.
	scannedPerMiss = 64
)

func (f *keyFilter) bytes() int64 { return 8 * int64(len(f.words)) }

// filterBits returns the word of a key, and its bits there. The hash has no random seed, or two simulations of one seed
// would differ in their disk reads. A collision costs only a read.
func filterBits[K []byte | string](f *keyFilter, key K) (word *uint64, bits uint64) {
	h := uint64(14695981039346656037) // FNV-1a
	for i := range len(key) {
		h = (h ^ uint64(key[i])) * 1099511628211
	}
	h = (h ^ h>>32) * 0x9e3779b97f4a7c15 // otherwise the last bytes would hardly reach the high bits
	h ^= h >> 29
	return &f.words[(h>>32)*uint64(len(f.words))>>32], 1<<(h&63) | 1<<(h>>6&63) | 1<<(h>>12&63) | 1<<(h>>18&63)
}

// excludes reports whether a key is definitely not in the filter.
func (f *keyFilter) excludes(key string) bool {
	if !f.complete || len(f.words) == 0 {
		return f.complete
	}
	word, bits := filterBits(f, key)
	return *word&bits != bits
}

func (f *keyFilter) add(key []byte) {
	if len(f.words) > 0 {
		word, bits := filterBits(f, key)
		if *word&bits == bits {
			return
		}
		*word |= bits
	}
	if f.keys++; f.keys > keysPerWord*int64(len(f.words)) && f.complete {
		*f = keyFilter{wordsMax: f.wordsMax}
	}
}

// recordMiss counts a disk read for a key that does not exist.
func (r *recent) recordMiss() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filter.misses++
}

// startRebuild resets the filter and returns true if a rebuild is due, given the number of keys in the store. The
// filter is sized for twice as many keys. With less than 25 % headroom it would soon overflow again, and is not
// rebuilt.
func (r *recent) startRebuild(keys int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := &r.filter
	words := min(2*keys/keysPerWord+1, f.wordsMax, 1<<31)
	if f.complete || f.rebuilding || f.misses <= keys/scannedPerMiss || words*keysPerWord <= keys+keys/4 {
		return false
	}
	*f = keyFilter{words: make([]uint64, words), wordsMax: f.wordsMax, rebuilding: true}
	return true
}

// addScanned adds a key that a rebuild has found to the filter.
func (r *recent) addScanned(key []byte) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filter.add(key)
}

func (r *recent) finishRebuild() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.filter.complete, r.filter.rebuilding = true, false
}

// rebuildFilter scans all keys after startRebuild. It need not see unwritten or later changes: their keys are in the
// index, and are added to the filter on eviction.
func (d *backend) rebuildFilter() {
	for from, more := "", true; more; {
		if d.closing.Load() || d.backlog.background && d.refs.Load() == 1 { // the latter after a Restore
			return
		}
		more = false
		err := readFrom(d.disk, func(r DiskReader) error {
			n := 0
			return r.Scan(from, "", numberMax, false, func(key []byte, _ *Stored) bool {
				if n++; n > keysPerReader {
					from, more = string(key), true
				} else {
					d.recent.addScanned(key)
				}
				return !more
			})
		})
		if err != nil {
			d.failRead(err)
			return
		}
	}
	d.recent.finishRebuild()
}
