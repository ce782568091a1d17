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

// counts is an index that counts the keys of a range without reading them all. etcd's API returns that count with each
// page of a range.
//
// The key space is divided into contiguous blocks, each with its current key count. So only the two ends of a range are
// scanned. For an older revision, the creations and deletions since then are subtracted: the most recent ones are in
// memory, and all are in the events.
//
// A block is stored in the same batch that changes it, so the counts always match the state.
type counts struct {
	mu        sync.RWMutex // held while a batch is committed, so that the blocks match the state
	blocks    []block      // in order; the first starts with the empty key
	keys      int64        // of all blocks
	recent    recent
	targetMin int64 // minimum target size of a block, in keys
}

// block covers the keys from first up to, but excluding, the next block's first.
type block struct {
	first   string
	keys    int64
	changed int64 // the last revision in which a key was created or deleted
}

const (
	// blockKeys is the target number of keys per block. Scanning them takes as long as summing all blocks of a large
	// store.
	blockKeys = 256
	// blocksMax roughly bounds the number of blocks. In a store with very many keys, the blocks grow instead.
	blocksMax = 1 << 15
)

// target returns the target number of keys per block.
func (c *counts) target() int64 { return max(c.targetMin, c.keys/blocksMax) }

// find returns the index of the block that a key belongs to.
func (c *counts) find(key string) int {
	return sort.Search(len(c.blocks), func(i int) bool { return c.blocks[i].first > key }) - 1
}

// recent logs the latest key creations and deletions, in revision order. It has two halves: when the newer one is full,
// it replaces the older.
type recent struct {
	halves   [2]deltas
	bytesMax int64 // of a half
	newest   int64 // the last revision that was added
	since    int64 // the log is complete after this revision
}

// deltas stores the keys in one separate buffer, so that the garbage collector has no pointers to scan.
type deltas struct {
	all  []delta
	keys []byte // concatenated
}

type delta struct {
	revision int64
	key      int32 // its length
	by       int32 // 1: created, -1: deleted
}

func (c *deltas) bytes() int64 { return int64(len(c.keys)) + 40*int64(len(c.all)) }

// recentBytesMax bounds each half of recent.
const recentBytesMax = 8 << 20

func (r *recent) add(key string, revision, by int64) {
	if revision < r.newest { // a successor is filled in key order, and Undo runs backwards
		r.halves, r.since = [2]deltas{}, r.newest
		return
	}
	if r.halves[0].bytes() > r.bytesMax {
		if old := r.halves[1].all; len(old) > 0 {
			r.since = old[len(old)-1].revision
		}
		r.halves[0], r.halves[1] = deltas{}, r.halves[0]
	}
	half := &r.halves[0]
	half.all, half.keys = append(half.all, delta{revision, int32(len(key)), int32(by)}), append(half.keys, key...)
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

// countDelta returns 1 if a key is created, -1 if it is deleted, and otherwise 0.
func countDelta(was, is bool) int64 {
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
		by := countDelta(change.Before.Version.Version > 0, change.Now.Version.Version > 0)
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

func (c *counts) tooLarge(at int) bool { return c.blocks[at].keys > 2*c.target() }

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
	c.blocks, c.targetMin = []block{{}}, s.dataDir.blockKeys
	newest, err := s.newestRevision() // the blocks already count the parts of an unfinished revision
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

// splitBlock scans a block, and splits it into blocks of about the target size.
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
	n, target, last := int64(0), c.target(), []byte(nil)
	if err := r.Scan(whole.first, end, math.MaxInt64, false, func(key []byte, _ *kv.Stored) bool {
		if parts[len(parts)-1].keys >= target && whole.keys-n >= target {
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

// merge joins adjacent blocks that have few keys. It waits until a trim has removed their deleted keys: otherwise
// counting a part of the merged block would scan a great many tombstones.
func (s *store) merge(floor int64) error {
	c := &s.counts
	c.mu.Lock()
	defer c.mu.Unlock()
	w := writer{b: s.db.NewBatch()}
	defer w.b.Close()
	kept, few := c.blocks[:1], c.target()/2
	joined := false // the last block in kept has absorbed others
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

// inner describes the blocks that lie entirely within a range: they cover [from, end), and have that many keys.
type inner struct {
	from, end string
	keys      int64
	events    *pebble.Iterator // if not nil, the later creations and deletions must still be subtracted
}

// inside returns the blocks that lie entirely within a range, as of a revision. ok is false if there are none.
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
		LowerBound: appendEvent(nil, position{mod: revision + 1}), UpperBound: []byte{kindEvent + 1, 0},
	})
	return in, true, err
}

// rewind subtracts the creations and deletions since the revision. It reports false if scanning the keys would be
// cheaper.
func (in *inner) rewind() (ok bool, err error) {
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
			in.keys -= countDelta(c.existed, !c.deletes)
		}
	}
	return true, in.events.Error()
}

// Count implements kv.DiskReader.
func (r *reader) Count(from, end string, revision int64) (int64, error) {
	revision = min(revision, r.current)
	in, ok, err := r.s.inside(from, end, revision)
	if err == nil && in.events != nil {
		ok, err = in.rewind()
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
