package kv

import "sync"

// recent is what a store on a disk has in memory of its keys. With it, most writes and point reads need no disk read,
// and the disk gets changes in bulk.
//
// Every change enters the tail and the index at once. Until the disk has it, neither forgets it. So whatever recent
// does not know can be read from the disk, without waiting for the unwritten changes.
type recent struct {
	bytesMax int64 // of the index, the filter and the values; the tail has its own bounds

	mu     sync.Mutex
	tail   tail       // the newest changes, in order
	index  keyIndex   // the latest version of keys, without values
	values valueCache // values of versions in the index
	filter keyFilter  // the keys that exist and are not in the index

	unwritten moment // the disk has all changes before this one
	evicted   int64  // no version after this revision has left the index
	deleted   int64  // no tombstone after this revision has
}

// The shares of recent.bytesMax. Values may use what the index and the filter leave.
const (
	indexEighths, filterEighths = 5, 1
	// Up to one part in unreadShare is for values that were written and never read. So a small store is all in memory,
	// and a large one caches only what clients read.
	unreadShare = 32
	// Watchers of previous values grow the cache to one part in watchedShare. Beyond that they only replace values:
	// Kubernetes watches every key, and most are not written again soon.
	watchedShare = 16
)

func newRecent(on DiskState, bytesMax int64) *recent {
	return &recent{
		bytesMax: bytesMax, tail: tail{from: on.Current + 1}, index: newKeyIndex(bytesMax),
		filter:    keyFilter{complete: on.Keys == 0, wordsMax: bytesMax / 8 * filterEighths / 8},
		unwritten: moment{mod: on.Current + 1}, deleted: on.Current,
	}
}

// find returns the newest version of a key that is not newer than the revision. It has no revision if there is none,
// and may lack its value. If known is false, only the disk knows.
func (r *recent) find(key string, revision int64, value bool) (v version, known bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := r.index.find(key)
	if e == nil {
		//mutant:true 1 kv-deleted-key-has-no-history
		return version{}, revision >= r.deleted && r.filter.lacks(key)
	}
	if v = e.version(); v.mod <= revision {
		r.values.attach(e.slot(), &v)
	}
	for v.mod > revision {
		if v.before(r.unwritten) {
			return version{}, false
		}
		if v = r.tail.at(v.moment()).before; v.mod == 0 {
			return version{}, false
		}
	}
	if value {
		r.tail.attach(&v)
	}
	return v, true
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
		wasCached = r.values.drop(e.slot(), e.moment())
	}
	if e.set(&c.now); wasCached || r.values.bytes < r.bytesMax/unreadShare {
		r.keepValue(e, &c.now, r.valueBytesMax())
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
	if e != nil && e.moment() == v.moment() {
		r.keepValue(e, v, r.valueBytesMax())
	}
}

// admitWatched caches the value of a version, if that is still the latest of its key.
func (r *recent) admitWatched(key string, v *version) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if e := r.index.find(key); e != nil && e.moment() == v.moment() {
		r.keepValue(e, v, min(r.valueBytesMax(), max(r.values.bytes, r.bytesMax/watchedShare)))
	}
}

// keepValue caches the value of the version in an entry, if v has it.
func (r *recent) keepValue(e indexEntry, v *version, bytesMax int64) {
	if len(v.value) > 0 {
		r.values.drop(e.slot(), v.moment())
		e.setSlot(r.values.add(v, bytesMax))
	}
}

func (r *recent) valueBytesMax() int64 { return r.bytesMax - r.index.bytes() - r.filter.bytes() }

// attach gives a version its value, if the tail has that.
func (r *recent) attach(v *version) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.tail.attach(v)
}

// changes appends the changes in [from, end) to blocks. It returns false if the tail lacks some of them.
func (r *recent) changes(blocks [][]keyChange, from, end moment) ([][]keyChange, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if from.mod < r.tail.from && from.before(r.unwritten) {
		return nil, false
	}
	return r.tail.between(blocks, from, end), true
}

// wrote notes that the disk has the changes before a moment, the newest of which are given. Only now can memory be
// freed. A follower has read up to the revision followed.
func (r *recent) wrote(blocks [][]keyChange, end moment, followed int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.unwritten = end
	for _, block := range blocks {
		for i := range block {
			if c := &block[i]; c.now.tombstone() {
				r.forgetTombstone(c)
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

// forgetTombstone keeps the index from growing with keys that no longer exist.
func (r *recent) forgetTombstone(c *keyChange) {
	if e := r.index.find(c.key); e != nil && e.moment() == c.now.moment() {
		r.forget(e)
		r.index.remove(c.key)
	}
}

func (r *recent) indexIsFull() bool {
	return len(r.index.chunks) > 0 && r.index.bytes() > min(r.bytesMax/8*indexEighths, indexBytesMax)
}

func (r *recent) evictOldest() {
	r.index.recycleOldest(func(e indexEntry) (keep bool) {
		if keep = !e.moment().before(r.unwritten); !keep {
			r.forget(e)
		}
		return keep
	})
}

// forget is called for each entry that leaves the index.
func (r *recent) forget(e indexEntry) {
	v := e.version()
	if r.evicted = max(r.evicted, v.mod); v.tombstone() {
		r.deleted = max(r.deleted, v.mod)
		return
	}
	r.values.drop(e.slot(), v.moment())
	//mutant:skip kv-evicted-key-reported-absent
	r.filter.add(e.key())
}
