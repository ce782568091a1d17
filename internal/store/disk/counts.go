package disk

import (
	"encoding/binary"
	"slices"
	"sort"
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// counts is an index that counts the keys of a range without reading them all. etcd's API returns that count with each
// page of a range.
//
// The key space is divided into contiguous blocks, each with the number of keys that exist in it now. These are
// unrelated to the blocks of Pebble's files. With a target of 2 keys instead of blockKeys, there might be:
//
//	first  keys  changed  the keys that exist
//	""     3     5        a b c
//	"d"    2     9        d f              f was created at revision 9
//	"m"    3     6        m p x
//
// To count [b, p), Count takes 2 from the block that lies inside, and scans only the two ends, which have b, c and m.
// At revision 7, that block has changed since. So the creations and deletions after 7 are undone, which leaves 1. The
// most recent ones are in memory, in recent, and all are in the events.
//
// The invariants, whenever mu is free:
//
//   - The blocks are sorted, and the first starts with the empty key. So each key belongs to exactly one.
//   - Their counts are those of the last batch in Pebble, even if that is a part of a command. A block is stored in the
//     batch that changes it, so this also holds after a crash.
//   - The blocks may thus be ahead of a reader, and are never behind one.
//
// A commit splits a block that has more than twice the target. A trim joins neighbors that have half of it together.
type counts struct {
	mu          sync.RWMutex // held while a batch is committed, so that the blocks match the state
	blocks      []block
	keys        int64  // of all blocks
	recent      recent // the latest creations and deletions
	targetMin   int64  // minimum target size of a block, in keys
	listedBytes int64  // of the blocks' lists
}

// block covers the keys from first up to, but excluding, the next block's first. Only first and keys are stored.
type block struct {
	first   string
	keys    int64 // that exist now
	changed int64 // no key was created or deleted after this revision; a start sets it to the newest revision

	// A block with many deleted keys lists the others, so that scans can skip the deleted ones: see livekeys.go.
	live             keyList // all keys that exist now, or none
	garbage          int64   // the estimated iterator steps that a walk of the block spends on deleted keys
	garbageAtAttempt int64   // garbage at the start of an attempt to list the keys that has not succeeded, or zero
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

// span returns the keys that a block covers.
func (c *counts) span(at int) span {
	if at+1 == len(c.blocks) {
		return span{from: c.blocks[at].first}
	}
	return span{c.blocks[at].first, c.blocks[at+1].first}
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

// add counts the changes of a batch, and adds the blocks that it has changed to the batch. It returns a key of each
// that needs a list, and whether one has become too large. The caller holds the lock.
func (c *counts) add(w *writer, changes []kv.DiskChange) (sparse []string, tooLarge bool) {
	var touched []int
	for i := range changes {
		change := &changes[i]
		by := countDelta(change.Before.Version.Version > 0, change.Now.Version.Version > 0)
		if by == 0 && change.Now.Version.Version == 0 {
			//mutant:skip disk-restored-delete-is-no-event
			c.noteLoneTombstone(change)
		}
		if by == 0 {
			continue
		}
		at := c.find(change.Key)
		c.count(&c.blocks[at], change, by)
		touched = append(touched, at)
	}
	slices.Sort(touched)
	for _, at := range slices.Compact(touched) {
		w.block(&c.blocks[at])
		tooLarge = tooLarge || c.tooLarge(at)
		if c.blocks[at].needsList() {
			sparse = append(sparse, c.blocks[at].first)
		}
	}
	return sparse, tooLarge
}

// noteLoneTombstone records a restored tombstone, whose previous version is compacted. It changes no count, but a watch
// from its revision would miss it if the block seemed unchanged.
func (c *counts) noteLoneTombstone(change *kv.DiskChange) {
	b := &c.blocks[c.find(change.Key)]
	b.changed = max(b.changed, change.Now.ModRevision)
	c.recent.restart(change.Now.ModRevision)
}

// count records that a key of a block is created or deleted.
func (c *counts) count(b *block, change *kv.DiskChange, by int64) {
	listed := b.isListed()
	b.keys += by
	c.keys += by
	b.changed = max(b.changed, change.Now.ModRevision)
	c.recent.add(change.Key, change.Now.ModRevision, by)
	if by < 0 {
		b.garbage += 1 + min(change.Before.Version.Version, garbagePerDeleteMax)
	}
	if listed {
		live := b.live
		live.set(change.Key, by > 0)
		c.setList(b, live)
	}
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
	c.recent = recent{bytesMax: s.dataDir.recentBytesMax}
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
	c.startAt(newest)
	return it.Error()
}

// startAt records that the changes up to a revision are unknown. Otherwise a read of an older revision would count
// and list the current keys.
func (c *counts) startAt(revision int64) {
	c.recent.restart(revision)
	for i := range c.blocks {
		//mutant:skip disk-blocks-unchanged-after-restart
		c.blocks[i].changed = revision
	}
}
