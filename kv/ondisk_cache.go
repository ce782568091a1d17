package kv

import (
	"bytes"
	"hash/maphash"
	"sync"
)

// cache has the latest versions of keys that were written or read not long ago. The command being applied needs their
// numbers, and readers their values.
//
// It is never wrong, because it has each change that was committed, or knows that it has forgotten one.
//
// It has as good as no pointers. With some for each key, the garbage collector would spend most of its time here, and
// writes wait for that. So keys are found by their hash, and of two with the same hash only the later one is there. And
// it is in two halves: when the newer one is full, it takes the other's place. What is found in the older one moves on.
type cache struct {
	mu        sync.Mutex
	hash      func(key string) uint64
	halves    [2]cacheHalf
	max       int64 // bytes of both
	forgotten int64 // no change after this revision has been forgotten
}

type cacheHalf struct {
	byHash map[uint64]cached
	chunks [][]byte // keys, each with its value after it
	bytes  int64
	newest int64 // revision of all that it ever had
}

// cached is a version, and where its key and value are.
type cached struct {
	create, mod, number, lease int64
	sub, elsewhere             int32

	chunk, at, room int32
	key, value      int32 // lengths
}

const (
	// cachedBytes is about how much memory a key takes in the cache besides itself and its value.
	cachedBytes = 120
	// cachedValueMax is the longest value that is kept. Of others the cache has the numbers only: a few of them would
	// take the place of many keys.
	cachedValueMax = 64 << 10
	// cacheChunkBytes is how much memory is taken at a time, unless that is a large part of the cache.
	cacheChunkBytes = 256 << 10
)

func newCache(bytesMax int64) cache {
	seed := maphash.MakeSeed()
	return cache{max: bytesMax, hash: func(key string) uint64 { return maphash.String(seed, key) }}
}

// find returns a copy of a key with its latest version, or nil.
func (c *cache) find(key []byte) *chain {
	name := string(key)
	hash := c.hash(name)
	c.mu.Lock()
	defer c.mu.Unlock()
	half, e := c.lookUp(hash)
	if half == nil || string(half.bytesOf(&e)[:e.key]) != name {
		return nil
	}
	found := &chain{key: name, latest: version{
		create: e.create, mod: e.mod, number: e.number, lease: e.lease, sub: e.sub, elsewhere: e.elsewhere,
	}}
	if e.value > 0 {
		found.latest.value = bytes.Clone(half.bytesOf(&e)[e.key:])
	}
	if half != &c.halves[0] {
		c.set(hash, found)
	}
	return found
}

// lookUp returns the last entry with a hash, and its half, which is nil if there is none.
func (c *cache) lookUp(hash uint64) (*cacheHalf, cached) {
	for i := range c.halves {
		if e, ok := c.halves[i].byHash[hash]; ok {
			return &c.halves[i], e
		}
	}
	return nil, cached{}
}

func (h *cacheHalf) bytesOf(e *cached) []byte { return h.chunks[e.chunk][e.at:][:e.key+e.value] }

// put keeps the latest version of a key that was committed.
func (c *cache) put(of *chain) {
	hash := c.hash(of.key)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.set(hash, of)
}

// offer keeps a version that was read as the latest one at a revision, unless there may be a newer one by now. An entry
// of another key with the same hash may have taken that one's place.
func (c *cache) offer(of *chain, revision int64) {
	hash := c.hash(of.key)
	c.mu.Lock()
	defer c.mu.Unlock()
	half, e := c.lookUp(hash)
	if revision < c.forgotten || half != nil && (moment{e.mod, e.sub}) != of.latest.moment() {
		return
	}
	c.set(hash, of)
}

func (c *cache) set(hash uint64, of *chain) {
	v := of.latest
	if len(v.value) > cachedValueMax {
		v.elsewhere, v.value = int32(len(v.value)), nil
	}
	c.halves[0].set(hash, of.key, &v, int(min(cacheChunkBytes, c.max/16)))
	if c.halves[0].bytes > c.max/2 {
		c.forgotten = max(c.forgotten, c.halves[1].newest)
		c.halves[0], c.halves[1] = cacheHalf{}, c.halves[0]
	}
}

// set takes the room of the entry before, if that is enough. Else a few busy keys would push out all others.
func (h *cacheHalf) set(hash uint64, key string, v *version, chunkBytes int) {
	if h.byHash == nil {
		h.byHash = map[uint64]cached{}
	}
	e, ok := h.byHash[hash]
	if !ok {
		h.bytes += cachedBytes
	}
	if n := len(key) + len(v.value); !ok || n > int(e.room) {
		h.makeRoom(&e, n, chunkBytes)
	}
	e.create, e.mod, e.number, e.lease, e.sub, e.elsewhere = v.create, v.mod, v.number, v.lease, v.sub, v.elsewhere
	e.key, e.value = int32(len(key)), int32(len(v.value))
	b := h.bytesOf(&e)
	copy(b[copy(b, key):], v.value)
	h.byHash[hash], h.newest = e, max(h.newest, v.mod)
}

// makeRoom gives an entry n bytes.
func (h *cacheHalf) makeRoom(e *cached, n, chunkBytes int) {
	last := len(h.chunks) - 1
	if last < 0 || cap(h.chunks[last])-len(h.chunks[last]) < n {
		h.chunks = append(h.chunks, make([]byte, 0, max(n, chunkBytes)))
		last++
		h.bytes += int64(cap(h.chunks[last]))
	}
	at := len(h.chunks[last])
	h.chunks[last] = h.chunks[last][:at+n]
	e.chunk, e.at, e.room = int32(last), int32(at), int32(n)
}
