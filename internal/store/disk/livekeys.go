package disk

import (
	"math"
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// A scan steps over a deleted key: over its tombstone until it is compacted, and then over Pebble's tombstones of its
// versions. Queues, locks and elections leave any number of them between a few live keys. So a sparse block, which is
// mostly such garbage, lists its live keys in memory, and a scan seeks to each. The lists are not stored: after a
// restart, the first scan of a sparse block finds the garbage.
//
// For example, a queue has had the keys job/0001 to job/9000, and only the last two exist. A walk of their block steps
// over 8,998 deleted keys. With the list [job/8999 job/9000], a scan takes two seeks.
//
// A list has either all keys that exist in its block, or none, so its length says which: see isListed. Each commit
// keeps it current. It is only a shortcut: dropping it changes no result.
const (
	// A block is sparse from garbageMin plus garbagePerKey iterator steps for each live key.
	garbageMin, garbagePerKey = 32, 4
	// garbagePerDeleteMax caps the estimate for a key with many versions, most of which are probably long compacted.
	garbagePerDeleteMax = 1 << 14
	// listedBytesMax bounds all lists together. A key counts as its length plus listedKeyBytes.
	listedBytesMax, listedKeyBytes = 8 << 20, 32
)

// keyList is a sorted set of keys.
type keyList struct {
	keys  []string
	bytes int64
}

// set adds or removes a key.
func (l *keyList) set(key string, exists bool) {
	at, found := slices.BinarySearch(l.keys, key)
	switch {
	case exists && !found:
		l.keys = slices.Insert(l.keys, at, strings.Clone(key))
	case found && !exists:
		l.keys = slices.Delete(l.keys, at, at+1)
	}
	l.bytes += countDelta(found, exists) * int64(listedKeyBytes+len(key))
}

// in returns the keys in a span, which must not be empty.
func (l *keyList) in(s span) []string {
	first, _ := slices.BinarySearch(l.keys, s.from)
	if s.end == "" {
		return l.keys[first:]
	}
	end, _ := slices.BinarySearch(l.keys, s.end)
	return l.keys[first:end]
}

// isListed reports whether live has all keys of the block. That is always so for an empty block.
func (b *block) isListed() bool { return int64(len(b.live.keys)) == b.keys }

func (b *block) isEmptySince(revision int64) bool { return b.keys == 0 && b.changed <= revision }

// sparseAt returns the garbage at which the block is sparse.
func (b *block) sparseAt() int64 { return garbageMin + garbagePerKey*b.keys }

// needsList reports whether to list the block. After a failed attempt, the garbage must double first.
func (b *block) needsList() bool {
	return !b.isListed() && b.garbage >= max(b.sparseAt(), 2*b.garbageAtAttempt)
}

// setList gives a block the list of all its keys, or none. It drops a list that is too large, or no longer pays off.
func (c *counts) setList(b *block, live keyList) {
	c.listedBytes -= b.live.bytes
	if len(live.keys) == 0 || 2*b.garbage < garbagePerKey*b.keys {
		live = keyList{}
	}
	if c.listedBytes+live.bytes > listedBytesMax {
		live, b.garbageAtAttempt = keyList{}, b.garbage
	}
	b.live = live
	c.listedBytes += live.bytes
}

// listIfSparse lists the block of a key, if the block needs that. garbage is what the caller has found there. Commits
// continue during the walk, which can be long.
func (r *reader) listIfSparse(key string, garbage int64) error {
	c := &r.s.counts
	keys, ok := c.startList(key, garbage, r.complete)
	if !ok {
		return nil
	}
	var live keyList
	walked, err := r.walk(keys, math.MaxInt64, func(key []byte, _ *kv.Stored) bool {
		live.set(string(key), true)
		return live.bytes <= listedBytesMax
	})
	if err == nil && !walked.stopped {
		//mutant:replace r.complete r.s.complete.Load() disk-list-dated-after-its-walk
		c.finishList(keys, live, r.complete)
	}
	return err
}

// startList reports whether a reader that has all changes up to the revision should list the block of a key. The reader
// walks the block without the lock, so finishList has to add the later changes, which c.recent must still have.
func (c *counts) startList(key string, garbage, revision int64) (keys span, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.find(key)
	b := &c.blocks[at]
	b.garbage = max(b.garbage, garbage)
	later := c.recent.after(revision) // finishList reads these under the lock
	if !b.needsList() || revision < c.recent.since || later.len() > deltasMax {
		return span{}, false
	}
	b.garbageAtAttempt = b.garbage
	return c.span(at), true
}

// finishList applies the changes after the revision to a list, and gives it to its block, if that still exists.
func (c *counts) finishList(keys span, live keyList, revision int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	at := c.find(keys.from)
	if c.span(at) != keys || revision < c.recent.since {
		return
	}
	later, seen := c.recent.after(revision), map[string]bool{}
	for key, d := range later.newestFirst(keys) {
		if !seen[string(key)] {
			seen[string(key)] = true
			//mutant:skip disk-list-misses-a-new-key
			live.set(string(key), d.by > 0)
		}
	}
	if b := &c.blocks[at]; int64(len(live.keys)) == b.keys {
		b.garbageAtAttempt = 0
		c.setList(b, live)
	}
}

// startListing lists the blocks of some keys, which a commit has made sparse. Left to the next scan, their garbage
// could grow without bound first. The commit does not wait: after a restart, a block can have far more than is known.
func (s *store) startListing(keys []string) {
	if len(keys) == 0 || s.listing.Swap(true) {
		return
	}
	if s.dataDir.Deterministic {
		s.listBlocks(keys)
	} else {
		go s.listBlocks(keys)
	}
}

// listBlocks does the work of startListing. An error stops the store.
func (s *store) listBlocks(keys []string) {
	defer s.listing.Store(false)
	r, err := s.newReader()
	if err != nil {
		s.fail(err)
		return
	}
	defer r.Close()
	for _, key := range keys {
		if err := r.listIfSparse(key, 0); err != nil {
			s.fail(err)
			return
		}
	}
}

// decayGarbage halves the estimates, because Pebble does not report which tombstones it has dropped. If an estimate
// becomes too low, the next scan corrects it. The caller holds the lock.
func (c *counts) decayGarbage() {
	for i := range c.blocks {
		b := &c.blocks[i]
		b.garbage, b.garbageAtAttempt = b.garbage/2, b.garbageAtAttempt/2
		c.setList(b, b.live)
	}
}
