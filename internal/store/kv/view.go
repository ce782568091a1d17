package kv

import "sync"

// view is a read transaction: it sees the store as of one revision, from begin to end. It holds Store.mu, but releases
// it for each disk read, so commands, compactions and restores go on meanwhile. Three rules keep it consistent:
//   - It ignores versions after current, so later commands do not affect it.
//   - Before it first releases the lock it pins compacted, so Trim keeps all versions that it can see.
//   - With the pin it takes a reference to its backend, so a Restore or Close does not close the disk under it.
//
// For example, a range begins at revision 10, with the last compaction at 5. While it reads the disk, revision 11
// deletes all keys and is compacted. New reads at revision 10 now fail with ErrCompacted. This one still returns all
// keys, because Trim stops at 5 until it ends. A get that the cache serves never releases the lock, and pins nothing.
//
// The command being applied has a view too. It alone changes the store, with versions of revision s.current+1, which it
// sees at once. It needs no pin, because Trim never passes the visible compaction.
//
// One goroutine at a time may use a view.
type view struct {
	s       *Store
	backend *backend // the store's when the view began
	// revisions has the newest revision that the view sees, and the oldest at which it may read. A command's current
	// rises by one with its first change.
	revisions
	applying bool // it belongs to the command being applied, so the lock that it holds is exclusive

	pinned bool // compacted is in s.pins
	held   bool // it has a reference to backend; false in a pinned view only if the disk was already closed

	// err is the first disk error. Later reads return nothing, so everything that the view has read is invalid.
	err    error
	reader *cachedReader // if not nil, it serves all disk reads of a view that is not applying: see shareReader

	meter      meter    // charges the response to the caller's memory budget
	pacer      pacer    // makes a long scan take turns with others
	reads      readWork // what a command's reads have scanned, for the scan limit
	keysWanted int64    // if not zero, the scan in progress stops after that many keys, so a command copies no more

	// For Counts.
	ops    int    // operations run
	ranges uint64 // range operations of a transaction
}

// scanChunk is how many keys a command copies from the disk at a time: about 50 us of work with the lock.
const scanChunk = 256

// begin opens a view of the visible state. The caller must call end.
func (s *Store) begin() view {
	s.mu.RLock()
	return s.viewLocked()
}

func (s *Store) viewLocked() view {
	return view{s: s, backend: s.backend, revisions: s.visible}
}

// beginExclusive opens a pinned view, and calls capture with the write lock held, so that capture sees the same state
// as the view.
func (s *Store) beginExclusive(capture func()) view {
	s.mu.Lock()
	v := s.viewLocked()
	v.pin()
	capture()
	s.mu.Unlock()
	s.mu.RLock()
	return v
}

func (v *view) end() {
	v.s.mu.RUnlock()
	v.unpin()
	v.endPacing()
}

// pause lets a waiting Apply have the lock. The view of a command does not call it.
func (v *view) pause() {
	//mutant:skip kv-compaction-overtakes-a-read
	v.pin()
	v.s.mu.RUnlock()
	v.s.mu.RLock()
}

// unlocked calls read without the lock, because disk reads may be slow.
func (v *view) unlocked(read func()) {
	if v.applying {
		v.s.mu.Unlock()
		defer v.s.mu.Lock()
	} else {
		v.pin()
		v.s.mu.RUnlock()
		defer v.s.mu.RLock()
	}
	read()
}

// pin keeps trim from freeing what the view needs while the lock is released. As long as the caller holds the lock,
// nothing beyond v.compacted can have been trimmed, and no Restore can have replaced the disk.
func (v *view) pin() {
	if !v.pinned {
		v.s.pins.add(v.compacted)
		v.pinned = true
		v.held = v.backend.acquire()
	}
}

// unpin undoes pin. It needs no lock.
func (v *view) unpin() {
	if v.pinned {
		v.s.pins.remove(v.compacted)
		v.pinned = false
	}
	if v.held {
		v.backend.release()
		v.held = false
	}
}

// at returns the version of a key at the revision, which is a tombstone if the key does not exist there. Unless value
// is true, the value may not be loaded.
func (v *view) at(key []byte, revision int64, value bool) version {
	return v.backend.find(v, string(key), revision, value)
}

// keyVisitor receives a key with its version, which is valid until it returns. It reports whether to continue.
type keyVisitor func(key string, ver *version) bool

// scan calls visit with each key of a range that exists at the revision, in order, until visit returns false. Unless
// values is true, the values may not be loaded.
func (v *view) scan(key, rangeEnd []byte, revision int64, values bool, visit keyVisitor) {
	if len(rangeEnd) == 0 {
		if ver := v.at(key, revision, values); !ver.tombstone() {
			visit(string(key), &ver)
		}
	} else if end, ok := endOf(key, rangeEnd); ok {
		v.backend.scan(v, string(key), end, revision, values, visit)
	}
}

// endOf returns the upper bound of a multi-key range, or "" if it has none. It returns false if the range is empty.
func endOf(key, rangeEnd []byte) (end string, ok bool) {
	if end = string(rangeEnd); end == "\x00" {
		return "", true
	}
	return end, end > string(key)
}

// count counts the keys of a range that exist at the revision.
func (v *view) count(key, rangeEnd []byte, revision int64) int64 {
	if len(rangeEnd) == 0 {
		ver := v.at(key, revision, false)
		return int64(presence(&ver))
	}
	end, ok := endOf(key, rangeEnd)
	mayScan := revision < v.current // a disk keeps the counts of its current keys
	if !ok || mayScan && v.isPaced() && !v.awaitTurn() {
		return 0
	}
	return v.backend.count(v, string(key), end, revision)
}

// pins are the revisions at which views in progress may still read.
type pins struct {
	mu  sync.Mutex
	set map[int64]int // reference count per revision
}

func (p *pins) add(revision int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.set == nil {
		p.set = map[int64]int{}
	}
	p.set[revision]++
}

func (p *pins) remove(revision int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.set[revision]--; p.set[revision] == 0 {
		delete(p.set, revision)
	}
}

// floor returns the lowest of the pins and revision.
func (p *pins) floor(revision int64) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	for r := range p.set {
		revision = min(revision, r)
	}
	return revision
}
