package disk

import (
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/kv"
)

// counts says how many keys a range has, without reading them all. With each page of a range, etcd's clients want to
// know that.
//
// The keys are divided into blocks of neighbours, and the number of keys that are there now is known of each. So only
// the two ends of a range are read. For an older revision, the keys that have come or gone since are taken back: the
// last of them are in memory, and all are among the events.
//
// The blocks are stored in the batches that change them, so they are always those of the state.
type counts struct {
	mu     sync.RWMutex // held while a batch is committed, so that the blocks are those of the state
	blocks []block      // in order; the first starts with the empty key
	keys   int64        // of all blocks
	recent recent
	least  int64 // keys that a block should have
}

// block is the keys from first on, before the next block's first.
type block struct {
	first   string
	keys    int64
	changed int64 // the last revision in which a key came or went
}

const (
	// blockKeys is about how many keys a block has. Reading them takes as long as adding up all blocks of a large
	// store.
	blockKeys = 256
	// blocksMax is about how many blocks there are. In a store with very many keys they are larger.
	blocksMax = 1 << 15
)

// wanted is how many keys a block should have.
func (c *counts) wanted() int64 { return max(c.least, c.keys/blocksMax) }

// find returns the index of the block that a key belongs to.
func (c *counts) find(key string) int {
	return sort.Search(len(c.blocks), func(i int) bool { return c.blocks[i].first > key }) - 1
}

// recent is which keys have come or gone lately, in the order of revisions. It is in two halves: when the newer one is
// full, it replaces the other.
type recent struct {
	halves   [2]comings
	bytesMax int64 // of a half
	newest   int64 // revision that was added
	since    int64 // it has all that came or went after this revision
}

// comings has the keys apart from the rest, so that the garbage collector need not look at each.
type comings struct {
	all  []coming
	keys []byte // one after the other
}

type coming struct {
	revision int64
	key      int32 // its length
	by       int32 // 1: it came, -1: it went
}

func (c *comings) bytes() int64 { return int64(len(c.keys)) + 40*int64(len(c.all)) }

// recentBytesMax is for half of the changes that are kept in memory to count keys at older revisions.
const recentBytesMax = 8 << 20

func (r *recent) add(key string, revision, by int64) {
	if revision < r.newest { // a successor is filled in the order of keys, and Undo goes back
		r.halves, r.since = [2]comings{}, r.newest
		return
	}
	if r.halves[0].bytes() > r.bytesMax {
		if old := r.halves[1].all; len(old) > 0 {
			r.since = old[len(old)-1].revision
		}
		r.halves[0], r.halves[1] = comings{}, r.halves[0]
	}
	half := &r.halves[0]
	half.all, half.keys = append(half.all, coming{revision, int32(len(key)), int32(by)}), append(half.keys, key...)
	r.newest = revision
}

// between returns by how much the number of keys in [from, end) has grown since a revision.
func (r *recent) between(from, end string, revision int64) (n int64) {
	for _, half := range r.halves {
		for i := len(half.all) - 1; i >= 0 && half.all[i].revision > revision; i-- {
			c, rest := &half.all[i], len(half.keys)-int(half.all[i].key)
			if key := half.keys[rest:]; string(key) >= from && (end == "" || string(key) < end) {
				n += int64(c.by)
			}
			half.keys = half.keys[:rest]
		}
	}
	return n
}

// comes returns 1 if a key comes, -1 if it goes, and else 0.
func comes(was, is bool) int64 {
	switch {
	case is && !was:
		return 1
	case was && !is:
		return -1
	}
	return 0
}

// add counts the changes of a batch, and adds the blocks that it has changed to the batch. It reports whether one of
// them has become too large. The caller holds the lock.
func (c *counts) add(w *writer, changes []kv.DiskChange) (tooLarge bool) {
	var touched []int
	for i := range changes {
		change := &changes[i]
		by := comes(change.Before.Version.Version > 0, change.Now.Version.Version > 0)
		if by == 0 {
			continue
		}
		at := c.find(change.Key)
		b := &c.blocks[at]
		b.keys, b.changed, c.keys = b.keys+by, max(b.changed, change.Now.ModRevision), c.keys+by
		c.recent.add(change.Key, change.Now.ModRevision, by)
		touched = append(touched, at)
	}
	slices.Sort(touched)
	for _, at := range slices.Compact(touched) {
		w.block(&c.blocks[at])
		tooLarge = tooLarge || c.tooLarge(at)
	}
	return tooLarge
}

func (c *counts) tooLarge(at int) bool { return c.blocks[at].keys > 2*c.wanted() }

func appendBlock(b []byte, first string) []byte {
	return append(append(append(b, kindBlock), first...), 0)
}

func (w *writer) block(b *block) {
	w.key = appendBlock(w.key[:0], b.first)
	w.val = binary.AppendUvarint(w.val[:0], uint64(b.keys))
	w.set(w.val)
}

// readCounts reads the blocks when a store is opened.
func (s *store) readCounts() error {
	c := &s.counts
	c.blocks, c.least = []block{{}}, s.dataDir.blockKeys
	newest, err := s.newestRevision() // the blocks have counted the parts of an unfinished one
	if err != nil {
		return err
	}
	c.recent = recent{newest: newest, since: newest, bytesMax: s.dataDir.recentBytesMax}
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: []byte{kindBlock, 0}, UpperBound: []byte{kindBlock + 1, 0}})
	if err != nil {
		return err
	}
	defer it.Close()
	for valid := it.First(); valid; valid = it.Next() {
		value, err := it.ValueAndErr()
		if err != nil {
			return err
		}
		key := it.Key()
		var keys uint64
		if !uvarint(&value, &keys) || len(value) > 0 || len(key) < 2 {
			return errKey(key)
		}
		if first := string(key[1 : len(key)-1]); first == "" {
			c.blocks[0].keys = int64(keys)
		} else {
			c.blocks = append(c.blocks, block{first: first, keys: int64(keys)})
		}
		c.keys += int64(keys)
	}
	return it.Error()
}

// split divides the blocks that a batch has made too large. The caller holds the lock.
func (s *store) split(changes []kv.DiskChange) error {
	c := &s.counts
	for i := range changes {
		if at := c.find(changes[i].Key); c.tooLarge(at) {
			if err := s.splitBlock(at); err != nil {
				return err
			}
		}
	}
	return nil
}

// splitBlock makes of a block some with about as many keys as are wanted. For that it reads them.
func (s *store) splitBlock(at int) error {
	c := &s.counts
	whole, end := c.blocks[at], ""
	if at+1 < len(c.blocks) {
		end = c.blocks[at+1].first
	}
	r, err := s.Read()
	if err != nil {
		return err
	}
	defer r.Close()
	parts := []block{{first: whole.first, changed: whole.changed}}
	n, wanted, last := int64(0), c.wanted(), []byte(nil)
	if err := r.Scan(whole.first, end, math.MaxInt64, false, func(key []byte, _ *kv.Stored) bool {
		if parts[len(parts)-1].keys >= wanted && whole.keys-n >= wanted {
			parts = append(parts, block{first: between(last, key), changed: whole.changed})
		}
		parts[len(parts)-1].keys++
		last = append(last[:0], key...)
		n++
		return true
	}); err != nil {
		return err
	}
	if n != whole.keys {
		return fmt.Errorf("key count mismatch: found %d keys from %.100q on, expected %d", n, whole.first, whole.keys)
	}
	c.blocks = slices.Replace(c.blocks, at, at+1, parts...)
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	for i := range parts {
		w.block(&parts[i])
	}
	return s.commit(&w)
}

// between returns the shortest key that is greater than a, and not greater than b.
func between(a, b []byte) string {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return string(b[:n+1])
}

// merge joins neighbours that have few keys. It waits until a trim has removed what was in them, or one of the few that
// are left would stand before a great many tombstones.
func (s *store) merge(floor int64) error {
	c := &s.counts
	c.mu.Lock()
	defer c.mu.Unlock()
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	kept, few := c.blocks[:1], c.wanted()/2
	joined := false // the last one that is kept
	for _, b := range c.blocks[1:] {
		last := &kept[len(kept)-1]
		if last.keys+b.keys <= few && max(last.changed, b.changed) <= floor {
			last.keys += b.keys
			last.changed = max(last.changed, b.changed)
			w.key = appendBlock(w.key[:0], b.first)
			w.delete()
			joined = true
			continue
		}
		if joined {
			w.block(last)
			joined = false
		}
		kept = append(kept, b)
	}
	if joined {
		w.block(&kept[len(kept)-1])
	}
	clear(c.blocks[len(kept):])
	c.blocks = kept
	if w.b.Empty() {
		return nil
	}
	return s.commit(&w)
}

// inner is the blocks that lie in a range: it has so many keys in [from, end).
type inner struct {
	from, end string
	keys      int64
	events    *pebble.Iterator // if not nil, what came or went since has to be read here
}

// inside returns the blocks that lie in a range, as they were at a revision. ok is false if there is none.
func (s *store) inside(from, end string, revision int64) (in inner, ok bool, err error) {
	c := &s.counts
	c.mu.RLock()
	defer c.mu.RUnlock()
	first := sort.Search(len(c.blocks), func(i int) bool { return c.blocks[i].first >= from })
	last := len(c.blocks)
	if end != "" {
		if last = c.find(end); last <= first {
			return in, false, nil
		}
		in.end = c.blocks[last].first
	}
	if first == last {
		return in, false, nil
	}
	in.from = c.blocks[first].first
	for i := first; i < last; i++ {
		in.keys += c.blocks[i].keys
	}
	if revision >= c.recent.since {
		in.keys -= c.recent.between(in.from, in.end, revision)
		return in, true, nil
	}
	in.events, err = s.db.NewIter(&pebble.IterOptions{
		LowerBound: appendEvent(nil, moment{mod: revision + 1}), UpperBound: []byte{kindEvent + 1, 0},
	})
	return in, true, err
}

// takeBack reads what came or went since the revision. It reports false if that is longer than to count the keys.
func (in *inner) takeBack() (ok bool, err error) {
	defer in.events.Close()
	left := in.keys
	for valid := in.events.First(); valid; valid = in.events.Next() {
		if left--; left < 0 {
			return false, nil
		}
		value, err := in.events.ValueAndErr()
		if err != nil {
			return false, err
		}
		c, err := parseChange(value)
		if err != nil {
			return false, err
		}
		if string(c.key) >= in.from && (in.end == "" || string(c.key) < in.end) {
			in.keys -= comes(c.was, !c.deletes)
		}
	}
	return true, in.events.Error()
}

// Count implements kv.DiskReader.
func (r *reader) Count(from, end string, revision int64) (int64, error) {
	revision = min(revision, r.current)
	in, ok, err := r.s.inside(from, end, revision)
	if err == nil && in.events != nil {
		ok, err = in.takeBack()
	}
	if err != nil {
		return 0, wrap(err)
	}
	n := int64(0)
	count := func([]byte, *kv.Stored) bool { n++; return true }
	if !ok {
		err := r.Scan(from, end, revision, false, count)
		return n, err
	}
	if from < in.from {
		err = r.Scan(from, in.from, revision, false, count)
	}
	if err == nil && in.end < end {
		err = r.Scan(in.end, end, revision, false, count)
	}
	return in.keys + n, err
}
