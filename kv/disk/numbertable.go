package disk

import (
	"encoding/binary"
	"hash/maphash"

	"github.com/balsa-raft/balsa/kv"
)

// numberTable is a hash table from keys to what is known of a version but its value. It has as good as no pointers, so
// that the garbage collector need not look at a million keys each time, and takes about 55 bytes for a key of 16.
//
// An entry is a byte with the room for the numbers, that room, the key's length in two bytes, and the key. The numbers
// are as in the key of a version, at the end of their room: see appendSuffix.
//
// When it is full, it forgets the keys of its oldest chunk. If many went at once, many puts would be slow at once.
type numberTable struct {
	seed     maphash.Seed
	slots    []numberSlot // a power of two, of which a quarter is free
	used     int          // slots
	chunks   [][]byte     // entries, the oldest first
	first    uint16       // the number of the oldest chunk; the numbers go round
	size     int64        // of all entries
	bytesMax int64        // of entries and slots
}

// numberSlot says where an entry is. A free one has no hash.
type numberSlot struct {
	hash      uint32
	chunk, at uint16
}

const (
	numberChunk     = 1 << 16
	numberSlotsMin  = 1 << 3
	numberKeyMax    = 1 << 10 // longer keys are not worth their memory
	numberSpareRoom = 3       // bytes by which the numbers of a key may grow before it gets a new entry
)

func newNumberTable(bytesMax int64) numberTable {
	return numberTable{seed: maphash.MakeSeed(), slots: make([]numberSlot, numberSlotsMin), bytesMax: bytesMax}
}

func (t *numberTable) bytes() int64 { return t.size + int64(len(t.slots))*8 }

// slotHash is never zero. The bit that it sets for that is never part of a slot's number.
func slotHash(hash uint64) uint32 { return uint32(hash) | 1<<31 }

func (t *numberTable) hash(key string) uint32 { return slotHash(maphash.String(t.seed, key)) }

// parseEntry returns the room for the numbers of the entry with which b begins, its key, and its length.
func parseEntry(b []byte) (room, key []byte, n int) {
	room, b = b[1:1+b[0]], b[1+b[0]:]
	key = b[2 : 2+binary.LittleEndian.Uint16(b)]
	return room, key, 1 + len(room) + 2 + len(key)
}

// search returns the slot of a key, and the room for its numbers. If it has none, the slot is a free one.
func (t *numberTable) search(key string, hash uint32) (slot int, room []byte) {
	slot = t.probe(hash, func(s numberSlot) bool {
		its, found, _ := parseEntry(t.chunks[s.chunk-t.first][s.at:])
		if string(found) == key {
			room = its
		}
		return room != nil
	})
	return slot, room
}

// probe returns the first slot with the hash that is the wanted one, or else the free one where the search ends.
func (t *numberTable) probe(hash uint32, wanted func(numberSlot) bool) int {
	last := len(t.slots) - 1
	for slot := int(hash) & last; ; slot = (slot + 1) & last {
		if s := t.slots[slot]; s.hash == 0 || s.hash == hash && wanted(s) {
			return slot
		}
	}
}

func (t *numberTable) find(key string, v *kv.Stored) bool {
	_, room := t.search(key, t.hash(key))
	return room != nil && parseSuffix(room[len(room)-int(room[len(room)-1]):], v)
}

func (t *numberTable) forget(key string) {
	if slot, room := t.search(key, t.hash(key)); room != nil {
		t.free(slot)
	}
}

func (t *numberTable) set(key string, v *kv.Stored) {
	var scratch [suffixBytes]byte
	numbers, hash := appendSuffix(scratch[:0], v), t.hash(key)
	slot, room := t.search(key, hash)
	if len(room) >= len(numbers) {
		copy(room[len(room)-len(numbers):], numbers)
		return
	}
	chunk, at := t.add(key, numbers)
	t.slots[slot] = numberSlot{hash, chunk, at}
	if room == nil {
		t.used++
	}
	if t.isCrowded() && t.bytes()+int64(len(t.slots))*8 <= t.bytesMax {
		t.grow()
	}
	for len(t.chunks) > 0 && (t.isCrowded() || t.bytes() > t.bytesMax) {
		t.forgetOldest()
	}
}

func (t *numberTable) isCrowded() bool { return t.used > len(t.slots)/4*3 }

// add adds an entry and returns its place.
func (t *numberTable) add(key string, numbers []byte) (chunk, at uint16) {
	room := len(numbers) + numberSpareRoom
	last := len(t.chunks) - 1
	if last < 0 || int64(len(t.chunks[last])+1+room+2+len(key)) >= min(numberChunk, t.bytesMax/16) {
		t.chunks = append(t.chunks, make([]byte, 0, min(numberChunk, t.bytesMax/16)))
		last++
	}
	b := t.chunks[last]
	at = uint16(len(b))
	b = append(b, byte(room))
	b = append(b, make([]byte, numberSpareRoom)...)
	b = append(b, numbers...)
	b = binary.LittleEndian.AppendUint16(b, uint16(len(key)))
	b = append(b, key...)
	t.size += int64(len(b)) - int64(at)
	t.chunks[last] = b
	return t.first + uint16(last), at
}

// forgetOldest removes the oldest chunk. Some of its keys may have a newer entry, or none.
func (t *numberTable) forgetOldest() {
	oldest := t.chunks[0]
	for at := 0; at < len(oldest); {
		_, key, n := parseEntry(oldest[at:])
		its := numberSlot{slotHash(maphash.Bytes(t.seed, key)), t.first, uint16(at)}
		if slot := t.probe(its.hash, func(s numberSlot) bool { return s == its }); t.slots[slot] == its {
			t.free(slot)
		}
		at += n
	}
	t.chunks[0] = nil
	t.chunks, t.first, t.size = t.chunks[1:], t.first+1, t.size-int64(len(oldest))
}

// free frees a slot. Entries after it move up, if a search for them would end there.
func (t *numberTable) free(slot int) {
	last := len(t.slots) - 1
	for i := (slot + 1) & last; t.slots[i].hash != 0; i = (i + 1) & last {
		if home := int(t.slots[i].hash) & last; (i-home)&last >= (i-slot)&last {
			t.slots[slot], slot = t.slots[i], i
		}
	}
	t.slots[slot] = numberSlot{}
	t.used--
}

func (t *numberTable) grow() {
	before := t.slots
	t.slots = make([]numberSlot, 2*len(before))
	for _, s := range before {
		if s.hash != 0 {
			t.slots[t.probe(s.hash, func(numberSlot) bool { return false })] = s
		}
	}
}
