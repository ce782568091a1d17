package kv

import "sync"

// recent is the key cache and write buffer. With it, most writes and point reads need no disk read, and changes are
// written in bulk. A lookup has three possible results: the version, "the key does not exist", or "read the disk".
//
// Invariants:
//   - Every change is added to the tail and the index at once, and neither evicts it before it is written. So the disk
//     can serve every miss, without a write of the backlog.
//   - If the index has a key, it has that key's latest version. The tail links each change to the version before it.
//   - If the filter is complete, every key that exists is in the index or in the filter. So a key that is in neither
//     does not exist now, and did not at any revision from deleted on.
//
// For example, key a was put at revisions 5 and 9, and the disk has revision 7. The index has a@9, and the tail has
// that change, with a@5 before it. A lookup at revision 9 is served by the index, and one at 8 by the tail. One at 4
// reads the disk. After revision 9 is written, a may be evicted. It then enters the filter, and its next lookup reads
// the disk.
type recent struct {
	bytesMax int64 // of the index, the filter and the values; the tail has its own bounds

	mu     sync.Mutex
	tail   tail        // the newest changes, in order and without gaps
	index  keyIndex    // the latest version of some keys, without values
	values valueCaches // the values of some versions in the index
	filter keyFilter   // the keys that exist and are not in the index

	unwritten position // the disk has all changes before this one, and the tail has all others
	opened    int64    // the store's revision when the index was created, empty
	// evicted is the newest revision of which the index has evicted a version. So a key that is not in the index has
	// not changed after both evicted and opened.
	evicted int64
	// deleted is the newest revision of which the index has evicted a tombstone, and at least opened. At an older
	// revision, a key may have existed although it is in neither the index nor the filter.
	deleted int64
}

// The shares of recent.bytesMax. Values may use what the index and the filter leave.
const (
	indexEighths, filterEighths = 5, 1
	// Values that were written but never read may use 1/unreadShare of the cache. So a small store is entirely in
	// memory, and a large one caches only what clients read.
	unreadShare, unreadBytesMax = 32, 4 << 20
	// Large previous values for watchers grow the cache up to 1/watchedShare. Beyond that they only replace others:
	// Kubernetes watches every key, and most are not written again soon.
	watchedShare = 16
)

func newRecent(stored DiskState, bytesMax int64) *recent {
	return &recent{
		bytesMax: bytesMax, tail: tail{from: stored.Current + 1}, index: newKeyIndex(bytesMax),
		filter:    keyFilter{complete: stored.Keys == 0, wordsMax: bytesMax / 8 * filterEighths / 8},
		unwritten: position{mod: stored.Current + 1}, opened: stored.Current, deleted: stored.Current,
	}
}

// find returns the newest version of a key at or before the revision, or the zero version if there is none. Its value
// may not be loaded. If known is false, the caller must read the disk.
func (r *recent) find(key string, revision int64, value bool) (v version, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.index.find(key)
	if e == nil {
		//mutant:true 1 kv-deleted-key-has-no-history
		return version{}, revision >= r.deleted && r.filter.excludes(key)
	}
	if v = e.version(); v.mod <= revision {
		r.values.of(&v).loadValue(e.slot(), &v)
	}
	for v.mod > revision {
		if v.before(r.unwritten) {
			return version{}, false
		}
		if v = r.tail.at(v.position()).before; v.mod == 0 {
			return version{}, false
		}
	}
	if value {
		r.tail.loadValue(&v)
	}
	return v, true
}

// lastChange returns a revision after which a key has not changed.
func (r *recent) lastChange(key string) int64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.index.find(key); e != nil {
		return e.position().mod
	}
	return max(r.evicted, r.opened)
}

// add adds the next change.
func (r *recent) add(c *keyChange) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.tail.add(c)
	e, wasCached := r.index.find(c.key), false
	if e == nil {
		e = r.index.add(c.key)
	} else {
		wasCached = r.values.drop(e.slot(), e.position())
	}
	if e.set(&c.now); wasCached || r.values.bytes() < min(r.bytesMax/unreadShare, unreadBytesMax) {
		r.cacheValue(e, &c.now, r.valueBytesMax())
	}
}

// admit caches a version that was the latest of its key at a revision, unless there may be a newer one by now.
func (r *recent) admit(key string, v *version, revision int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.index.find(key)
	if e == nil && revision >= r.evicted && !v.tombstone() {
		for freed := 0; freed <= len(key) && r.indexIsFull(); freed += r.index.chunkBytes {
			r.evictOldest()
		}
		e = r.index.add(key)
		e.set(v)
		r.values.shrink(r.valueBytesMax())
	}
	if e != nil && e.position() == v.position() {
		r.cacheValue(e, v, r.valueBytesMax())
	}
}

// admitWatched caches the value of a version, if that is still the latest of its key.
func (r *recent) admitWatched(key string, v *version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	bytesMax := r.valueBytesMax()
	if v.length() >= largeValueMin {
		bytesMax = min(bytesMax, max(r.values.large.bytes, r.bytesMax/watchedShare))
	}
	if e := r.index.find(key); e != nil && e.position() == v.position() {
		r.cacheValue(e, v, bytesMax)
	}
}

// cacheValue caches v's value for an index entry, if the value is loaded. bytesMax bounds the values of its size.
func (r *recent) cacheValue(e indexEntry, v *version, bytesMax int64) {
	if len(v.value) > 0 {
		r.values.drop(e.slot(), v.position())
		e.setSlot(r.values.of(v).add(v, bytesMax))
		r.values.shrink(r.valueBytesMax())
	}
}

func (r *recent) valueBytesMax() int64 { return r.bytesMax - r.index.bytes() - r.filter.bytes() }

// loadValue loads a version's value from the tail, and reports whether it did.
func (r *recent) loadValue(v *version) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tail.loadValue(v)
}

// changes appends the changes in [from, end) to blocks. It returns false if some are missing from the tail.
func (r *recent) changes(blocks [][]keyChange, from, end position) ([][]keyChange, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if from.mod < r.tail.from && from.before(r.unwritten) {
		return nil, false
	}
	return r.tail.between(blocks, from, end), true
}

// markWritten records that all changes before end are written to the disk, and evicts what it now can. blocks holds the
// newly written changes. A follower has read up to the revision followed.
func (r *recent) markWritten(blocks [][]keyChange, end position, followed int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unwritten = end
	for _, block := range blocks {
		for i := range block {
			if c := &block[i]; c.now.tombstone() {
				r.evictTombstone(c)
			}
		}
	}
	r.tail.trim(end, followed)
	for n := len(r.index.chunks); n > 0 && r.indexIsFull(); n-- {
		r.evictOldest()
	}
	for n := min(len(r.index.chunks), chunksMovedMax); n > 0 && r.index.isSparse(); n-- {
		r.index.recycleOldest(func(indexEntry) bool { return true })
	}
	r.values.shrink(r.valueBytesMax())
}

// chunksMovedMax is how many chunks of a sparse index are compacted after one write. Reads and Apply wait meanwhile.
const chunksMovedMax = 32

// evictTombstone keeps the index from growing with keys that no longer exist.
func (r *recent) evictTombstone(c *keyChange) {
	if e := r.index.find(c.key); e != nil && e.position() == c.now.position() {
		r.onEvict(e)
		r.index.remove(c.key)
	}
}

func (r *recent) indexIsFull() bool {
	return len(r.index.chunks) > 0 && r.index.bytes() > min(r.bytesMax/8*indexEighths, indexBytesMax)
}

func (r *recent) evictOldest() {
	r.index.recycleOldest(func(e indexEntry) (keep bool) {
		if keep = !e.position().before(r.unwritten); !keep {
			r.onEvict(e)
		}
		return keep
	})
}

// onEvict is called for each entry that is evicted from the index.
func (r *recent) onEvict(e indexEntry) {
	v := e.version()
	if r.evicted = max(r.evicted, v.mod); v.tombstone() {
		r.deleted = max(r.deleted, v.mod)
		return
	}
	r.values.drop(e.slot(), v.position())
	//mutant:skip kv-evicted-key-reported-absent
	r.filter.add(e.key())
}
