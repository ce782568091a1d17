package raft

import (
	"slices"
	"sort"
)

const (
	// blockEntriesMax and blockBytesMax bound a block of the cache. Evicted entries stay in memory until all of
	// their block is evicted.
	blockEntriesMax = 8192
	blockBytesMax   = 1 << 20
	blockEntriesMin = 16
)

// cache holds the newest entries of a log, in blocks. A single array would have to be copied whenever it fills up:
// entries are evicted from the front, but their slots cannot be reused, because in-flight saves and messages share
// them.
//
// Invariant: the entries are contiguous and start at first, and no block is empty.
type cache struct {
	first  Index
	blocks [][]Entry
	bytes  uint64 // Size of all entries
	filled uint64 // Size of the entries that were put into the last block
}

// next is the index after the last entry.
func (c *cache) next() Index {
	if len(c.blocks) == 0 {
		return c.first
	}
	last := c.blocks[len(c.blocks)-1]
	return last[0].Index + Index(len(last))
}

// append adds entries. The entries of one call go into the same block.
func (c *cache) append(es []Entry) {
	if len(es) == 0 {
		return
	}
	var size uint64
	for i := range es {
		size += es[i].Size()
	}
	n := len(c.blocks)
	if n == 0 || c.filled >= blockBytesMax || cap(c.blocks[n-1])-len(c.blocks[n-1]) < len(es) {
		fit := min(uint64(len(es))*blockBytesMax/size, blockEntriesMax, 2*uint64(c.next()-c.first))
		c.blocks = append(c.blocks, make([]Entry, 0, max(fit, uint64(len(es)), blockEntriesMin)))
		c.filled, n = 0, n+1
	}
	c.blocks[n-1] = append(c.blocks[n-1], es...)
	c.filled += size
	c.bytes += size
}

// block returns the position of the block that holds entry i, which must be cached.
func (c *cache) block(i Index) int {
	if n := len(c.blocks) - 1; c.blocks[n][0].Index <= i {
		return n
	}
	return sort.Search(len(c.blocks), func(k int) bool { return c.blocks[k][0].Index > i }) - 1
}

// slice returns the entries from..to, as many as fit in bytesMax but at least one. They must be cached, and the result
// must not be modified.
func (c *cache) slice(from, to Index, bytesMax uint64) []Entry {
	var joined []Entry
	for k, size := c.block(from), uint64(0); ; k++ {
		es := c.blocks[k]
		es = es[from-es[0].Index : min(to+1-es[0].Index, Index(len(es)))]
		n := 0
		for n < len(es) {
			size += es[n].Size()
			if size > bytesMax && (n > 0 || joined != nil) {
				break
			}
			n++
		}
		whole := n == len(es)
		es = es[:n:n]
		from += Index(n)
		switch {
		case joined != nil:
			joined = append(joined, es...)
		case whole && from <= to:
			joined = slices.Clone(es)
		default:
			return es
		}
		if !whole || from > to {
			return joined
		}
	}
}

// truncateFrom removes entry i and all later entries. i must be cached, or be the next index.
func (c *cache) truncateFrom(i Index) {
	for n := len(c.blocks) - 1; n >= 0 && c.next() > i; n-- {
		es := c.blocks[n]
		keep := max(i, es[0].Index) - es[0].Index
		for k := range es[keep:] {
			c.bytes -= es[keep:][k].Size()
		}
		if keep == 0 {
			c.blocks = c.blocks[:n]
			continue
		}
		// The cap makes the next entry start a new block: saves and messages in flight still share the removed
		// entries' slots.
		c.blocks[n] = es[:keep:keep]
	}
}

// evict drops entries from the front, none beyond limit, until they fit in bytesMax.
func (c *cache) evict(limit Index, bytesMax uint64) {
	for len(c.blocks) > 0 && c.bytes > bytesMax && c.first <= limit {
		es, n := c.blocks[0], 0
		for n < len(es) && c.bytes > bytesMax && c.first <= limit {
			c.bytes -= es[n].Size()
			c.first++
			n++
		}
		if n < len(es) {
			c.blocks[0] = es[n:]
			return
		}
		c.blocks[0] = nil // otherwise the backing array would keep the block alive
		c.blocks = c.blocks[1:]
	}
}

// compact drops the entries up to i. The cache then starts after i, or later.
func (c *cache) compact(i Index) {
	c.evict(i, 0)
	c.first = max(c.first, i+1)
}

// reset drops all entries. The next entry has index i.
func (c *cache) reset(i Index) { *c = cache{first: i} }
