package kv

import "sync"

// view is a consistent read view of the store. What it sees between begin and end does not change, although it releases
// the lock periodically. It ignores versions newer than current, and pins those that it needs, so that trim keeps them.
//
// The command being applied has a view too. It alone changes the store, with versions of the revision after
// s.current. No other view sees them before the command is done.
//
// The view hides whether the keys are in memory or on disk. In memory, a chain has all versions of its key. A chain
// that was read from disk has only the requested version.
type view struct {
	s         *Store
	keys      *index  // in memory
	disk      *onDisk // nil: the keys are in memory
	revisions         // the newest revision that it sees, and the last compaction
	applying  bool    // it belongs to the command being applied, so the lock it holds is exclusive
	pinned    bool
	held      bool   // it holds a reference to the disk
	ops       int    // number of operations run
	ranges    uint64 // those of a transaction that have read a range
	err       error  // a disk error, which invalidates everything that was read
	meter     meter  // of the response
	pacer     pacer

	reads      readWork
	keysWanted int64 // if not zero, the scan in progress stops after that many keys

	reader *cachedReader // if not nil, it serves all disk reads: see shareReader
}

// scanChunk is how many keys a scan visits before it releases the lock: about 50 us.
const scanChunk = 256

// begin opens a view of the visible state. The caller must call end.
func (s *Store) begin() view {
	s.mu.RLock()
	return s.viewLocked()
}

func (s *Store) viewLocked() view {
	return view{s: s, keys: s.keys, disk: s.disk, revisions: s.visible}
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

// pause briefly releases the lock.
func (v *view) pause() {
	if v.applying {
		v.s.yield()
		return
	}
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
		v.held = v.disk != nil && v.disk.acquire()
	}
}

// unpin undoes pin. It needs no lock.
func (v *view) unpin() {
	if v.pinned {
		v.s.pins.remove(v.compacted)
		v.pinned = false
	}
	if v.held {
		v.disk.release()
		v.held = false
	}
}

// at returns the version of a key at the revision, which is a tombstone if the key does not exist there. An on-disk
// store loads the value only if value is true.
func (v *view) at(key []byte, revision int64, value bool) version {
	if v.disk != nil {
		return v.disk.find(v, string(key), revision, value)
	}
	if c := v.keys.find(key); c != nil {
		if ver := c.newest(revision); ver != nil {
			return *ver
		}
	}
	return version{}
}

// scanKey is scan for one key.
func (v *view) scanKey(key []byte, revision int64, value bool, visit func(*chain, *version) bool) {
	var c *chain
	if v.disk == nil {
		c = v.keys.find(key)
	} else {
		c = &chain{key: string(key), latest: v.at(key, revision, value)}
	}
	if c != nil && c.at(revision) != nil {
		visit(c, c.at(revision))
	}
}

// scan calls visit with each key of a range that exists at the revision, in order, until visit returns false. An
// on-disk store loads the values only if values is true.
func (v *view) scan(key, rangeEnd []byte, revision int64, values bool, visit func(*chain, *version) bool) {
	if len(rangeEnd) == 0 {
		v.scanKey(key, revision, values, visit)
		return
	}
	end, ok := endOf(key, rangeEnd)
	if !ok {
		return
	}
	if v.disk != nil {
		v.disk.scan(v, string(key), end, revision, values, visit)
		return
	}
	v.chains(string(key), func(c *chain) bool {
		if end != "" && c.key >= end {
			return false
		}
		ver := c.at(revision)
		return ver == nil || visit(c, ver)
	})
}

// endOf returns the upper bound of a multi-key range, or "" if it has none. It returns false if the range is empty.
func endOf(key, rangeEnd []byte) (end string, ok bool) {
	if end = string(rangeEnd); end == "\x00" {
		return "", true
	}
	return end, end > string(key)
}

// count counts the keys of a range that exist at the revision.
func (v *view) count(key, rangeEnd []byte, revision int64) (n int64) {
	if v.disk != nil && len(rangeEnd) > 0 {
		end, ok := endOf(key, rangeEnd)
		mayScan := revision < v.current // a disk keeps the counts of its current keys
		if !ok || mayScan && v.isPaced() && !v.awaitTurn() {
			return 0
		}
		return v.disk.count(v, string(key), end, revision)
	}
	v.scan(key, rangeEnd, revision, false, func(*chain, *version) bool {
		n++
		return true
	})
	return n
}

// chains calls visit with each chain from a key on, in order, until visit returns false. It is for keys in memory.
func (v *view) chains(from string, visit func(*chain) bool) {
	for more := true; more && v.pace(); {
		more = false
		n := 0
		v.keys.ascend(from, func(c *chain) bool {
			if n == scanChunk {
				from, more = c.key, true
				return false
			}
			n++
			return visit(c)
		})
		v.pacer.uncounted += int64(n)
		v.noteScanProgress()
		if more {
			v.pause()
		}
	}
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
