package kv

import (
	"encoding/binary"
	"hash/maphash"
)

// keyIndex is a hash table from keys to their latest versions, without values. It has almost no pointers: otherwise
// each garbage collection would visit a million keys.
//
// Entries are appended to chunks, and evicted one chunk at a time. Evicting many more at once would stall writes.
type keyIndex struct {
	seed       maphash.Seed
	slots      []indexSlot // a power of two, of which at least a quarter is free
	used       int         // slots
	chunks     [][]byte    // the oldest first
	first      uint16      // the number of the oldest chunk; numbers wrap around
	chunkBytes int
	size, live int64 // bytes of all chunks, and of the entries that have a slot
}

// indexSlot locates an entry. A free slot has no hash.
type indexSlot struct {
	hash      uint32
	chunk, at uint16
}

const (
	indexChunkBytes = 1 << 16
	indexSlotsMin   = 8
	// indexBytesMax keeps the number of chunks well below 1<<16, also if each is half empty.
	indexBytesMax = 2 << 30
)

func newKeyIndex(cacheBytes int64) keyIndex {
	return keyIndex{
		seed: maphash.MakeSeed(), slots: make([]indexSlot, indexSlotsMin),
		chunkBytes: int(min(max(cacheBytes/16, 4<<10), indexChunkBytes)),
	}
}

func (x *keyIndex) bytes() int64 { return x.size + 8*int64(len(x.slots)) }

// isSparse reports whether removed entries take most of the chunks' memory. Live entries alone may fill only half of a
// chunk.
func (x *keyIndex) isSparse() bool { return x.size > 3*x.live+2*int64(x.chunkBytes) }

// slotHash is never zero. The bit that it sets to ensure this never affects a slot's index.
func slotHash(hash uint64) uint32 { return uint32(hash) | 1<<31 }

func (x *keyIndex) entry(s indexSlot) indexEntry { return entryAt(x.chunks[s.chunk-x.first][s.at:]) }

// probe returns the first slot that has the hash and satisfies wanted, or else the free slot that ends the search.
func (x *keyIndex) probe(hash uint32, wanted func(indexSlot) bool) int {
	last := len(x.slots) - 1
	for i := int(hash) & last; ; i = (i + 1) & last {
		if s := x.slots[i]; s.hash == 0 || s.hash == hash && wanted(s) {
			return i
		}
	}
}

func (x *keyIndex) search(key string) int {
	return x.probe(slotHash(maphash.String(x.seed, key)), func(s indexSlot) bool {
		return string(x.entry(s).key()) == key
	})
}

// find returns the entry of a key, or nil. An entry is valid until recycleOldest.
func (x *keyIndex) find(key string) indexEntry {
	if s := x.slots[x.search(key)]; s.hash != 0 {
		return x.entry(s)
	}
	return nil
}

// add adds an empty entry for a key that has none.
func (x *keyIndex) add(key string) indexEntry {
	if x.used++; x.used > len(x.slots)/4*3 {
		x.resize(2 * len(x.slots))
	}
	s, e := x.allocate(slotHash(maphash.String(x.seed, key)), entryHeaderBytes+len(key))
	binary.LittleEndian.PutUint32(e[entryKeyLength:], uint32(len(key)))
	copy(e[entryHeaderBytes:], key)
	x.insert(s)
	x.live += int64(len(e))
	return e
}

// remove removes the entry of a key that has one.
func (x *keyIndex) remove(key string) {
	i := x.search(key)
	x.vacate(i, x.entry(x.slots[i]))
}

// allocate appends n bytes to the newest chunk. An entry that is larger than a chunk has its own.
func (x *keyIndex) allocate(hash uint32, n int) (indexSlot, indexEntry) {
	last := len(x.chunks) - 1
	if last < 0 || len(x.chunks[last])+n > cap(x.chunks[last]) {
		x.chunks, last = append(x.chunks, make([]byte, 0, max(n, x.nextChunkBytes()))), last+1
		x.size += int64(cap(x.chunks[last]))
	}
	at := len(x.chunks[last])
	x.chunks[last] = x.chunks[last][:at+n]
	return indexSlot{hash, x.first + uint16(last), uint16(at)}, x.chunks[last][at:]
}

// nextChunkBytes returns the size of the next chunk. It keeps the chunk numbers unique: otherwise a lookup could miss a
// key. indexBytesMax and the commit of large commands in parts keep the index far below that many chunks.
func (x *keyIndex) nextChunkBytes() int {
	switch {
	case len(x.chunks) >= 1<<16:
		panic("kv: the key cache has outgrown its limit: report this as a bug")
	case len(x.chunks) >= 1<<14:
		return indexChunkBytes
	}
	return x.chunkBytes
}

// recycleOldest frees the oldest chunk. The entries to keep move to the newest, and the others are removed.
func (x *keyIndex) recycleOldest(keep func(indexEntry) bool) {
	oldest := x.chunks[0]
	number := x.first
	x.chunks[0] = nil
	x.chunks, x.first, x.size = x.chunks[1:], x.first+1, x.size-int64(cap(oldest))
	for at := 0; at < len(oldest); {
		e := entryAt(oldest[at:])
		slot := indexSlot{slotHash(maphash.Bytes(x.seed, e.key())), number, uint16(at)}
		at += len(e)
		switch i := x.probe(slot.hash, func(s indexSlot) bool { return s == slot }); {
		case x.slots[i] != slot: // it was removed
		case keep(e):
			var moved indexEntry
			x.slots[i], moved = x.allocate(slot.hash, len(e))
			copy(moved, e)
		default:
			x.vacate(i, e)
		}
	}
	if len(x.slots) > indexSlotsMin && x.used < len(x.slots)/8 {
		x.resize(len(x.slots) / 2)
	}
}

// vacate frees an entry's slot. It shifts later slots back, so that the gap does not end their probe sequences.
func (x *keyIndex) vacate(i int, e indexEntry) {
	last := len(x.slots) - 1
	for j := (i + 1) & last; x.slots[j].hash != 0; j = (j + 1) & last {
		if home := int(x.slots[j].hash) & last; (j-home)&last >= (j-i)&last {
			x.slots[i], i = x.slots[j], j
		}
	}
	x.slots[i] = indexSlot{}
	x.used, x.live = x.used-1, x.live-int64(len(e))
}

func (x *keyIndex) insert(s indexSlot) {
	x.slots[x.probe(s.hash, func(indexSlot) bool { return false })] = s
}

func (x *keyIndex) resize(slots int) {
	before := x.slots
	x.slots = make([]indexSlot, slots)
	for _, s := range before {
		if s.hash != 0 {
			x.insert(s)
		}
	}
}

// indexEntry is the fields below, and then the key.
type indexEntry []byte

const (
	entryCreate, entryMod, entryNumber, entryLease = 0, 8, 16, 24
	entrySub, entryLength, entrySlot               = 32, 36, 40
	entryKeyLength, entryHeaderBytes               = 44, 48
)

// entryAt returns the entry at the start of b.
func entryAt(b []byte) indexEntry {
	return b[:entryHeaderBytes+binary.LittleEndian.Uint32(b[entryKeyLength:])]
}

func (e indexEntry) int64(at int) int64 { return int64(binary.LittleEndian.Uint64(e[at:])) }
func (e indexEntry) int32(at int) int32 { return int32(binary.LittleEndian.Uint32(e[at:])) }

func (e indexEntry) key() []byte        { return e[entryHeaderBytes:] }
func (e indexEntry) position() position { return position{e.int64(entryMod), e.int32(entrySub)} }

// slot returns the value's slot in the valueCache, which may have been reused since.
func (e indexEntry) slot() int32        { return e.int32(entrySlot) }
func (e indexEntry) setSlot(slot int32) { binary.LittleEndian.PutUint32(e[entrySlot:], uint32(slot)) }

func (e indexEntry) version() version {
	return version{
		create: e.int64(entryCreate), mod: e.int64(entryMod), number: e.int64(entryNumber), lease: e.int64(entryLease),
		sub: e.int32(entrySub), unloaded: e.int32(entryLength),
	}
}

func (e indexEntry) set(v *version) {
	le := binary.LittleEndian
	le.PutUint64(e[entryCreate:], uint64(v.create))
	le.PutUint64(e[entryMod:], uint64(v.mod))
	le.PutUint64(e[entryNumber:], uint64(v.number))
	le.PutUint64(e[entryLease:], uint64(v.lease))
	le.PutUint32(e[entrySub:], uint32(v.sub))
	le.PutUint32(e[entryLength:], uint32(v.length()))
}
