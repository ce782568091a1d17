package kv

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"
)

func cachedKey(i, mod, bytes int) *chain {
	return &chain{key: fmt.Sprintf("key%d", i), latest: version{
		value: make([]byte, bytes), create: int64(mod), mod: int64(mod), number: 1,
	}}
}

// TestCacheIsBounded: the cache forgets keys that were not used, and keeps no long values.
func TestCacheIsBounded(t *testing.T) {
	const limit = 100_000
	c := newCache(limit)
	c.put(cachedKey(0, 1, 100))
	for i := 1; i < 5000; i++ {
		c.put(cachedKey(i, i+1, 100))
		if c.find([]byte("key0")) == nil {
			t.Fatalf("after %d keys the one that is always used is gone", i)
		}
		if bytes := c.halves[0].bytes + c.halves[1].bytes; bytes > limit+limit/16+cachedBytes {
			t.Fatalf("%d bytes of about %d", bytes, limit)
		}
	}
	if left := len(c.halves[0].byHash) + len(c.halves[1].byHash); left < limit/500 {
		t.Errorf("only %d keys are left", left)
	}
	c.put(cachedKey(9999, 9999, cachedValueMax+1))
	if found := c.find([]byte("key9999")); found == nil || found.latest.value != nil ||
		found.latest.elsewhere != cachedValueMax+1 {
		t.Errorf("of a long value the cache has %+v", found)
	}
}

// TestCacheRefusesOldVersions: a version that was read before a change is no longer the latest, also if the cache has
// forgotten the change.
func TestCacheRefusesOldVersions(t *testing.T) {
	c := newCache(1000)
	c.put(cachedKey(1, 7, 0))
	c.offer(cachedKey(1, 5, 0), 6)
	if c.find([]byte("key1")).latest.mod != 7 {
		t.Error("an old version takes the place of a newer one")
	}
	for i := 2; i < 100; i++ {
		c.put(cachedKey(i, i+7, 0))
	}
	c.offer(cachedKey(1, 5, 0), 6)
	if c.find([]byte("key1")) != nil {
		t.Error("a version that was read before a change is taken for the latest")
	}
	c.offer(cachedKey(1, 7, 0), 1000)
	if c.find([]byte("key1")) == nil {
		t.Error("a version that was read after all changes is not kept")
	}
}

// TestCacheIsNeverWrong compares the cache with a map, while keys are written, and readers offer what they have read
// some time ago. Many keys have the same hash.
func TestCacheIsNeverWrong(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	type read struct {
		*chain
		revision int64
	}
	for _, hashes := range []uint64{1, 7, 1 << 60} {
		c, latest, reads, found := newCache(4000), map[string]*chain{}, []read{}, 0
		hash := c.hash
		c.hash = func(key string) uint64 { return hash(key) % hashes }
		for revision := 2; revision < 20_000; revision++ {
			written := cachedKey(r.IntN(20), revision, r.IntN(200))
			for i := range written.latest.value {
				written.latest.value[i] = byte(revision)
			}
			latest[written.key] = written
			c.put(written)
			key := fmt.Sprintf("key%d", r.IntN(20))
			if want := latest[key]; want != nil {
				reads = append(reads, read{want, int64(revision)})
				late := reads[max(0, len(reads)-1-r.IntN(50))]
				c.offer(late.chain, late.revision)
				key = late.key
			}
			got, want := c.find([]byte(key)), latest[key]
			if got == nil {
				continue
			}
			if found++; got.latest.mod != want.latest.mod || !bytes.Equal(got.latest.value, want.latest.value) {
				t.Fatalf("%d hashes, revision %d: the cache has %+v, want %+v", hashes, revision, got, want)
			}
			clear(got.latest.value) // it is a copy
		}
		if found < 500 {
			t.Errorf("%d hashes: only %d keys were found", hashes, found)
		}
	}
}

// TestBusyKeyPushesNoneOut: a key that is written again and again keeps its room.
func TestBusyKeyPushesNoneOut(t *testing.T) {
	c := newCache(100_000)
	c.put(cachedKey(0, 1, 100))
	for revision := 2; revision < 5000; revision++ {
		c.put(cachedKey(1, revision, 100-revision%3))
	}
	if c.find([]byte("key0")) == nil {
		t.Error("the other key is gone")
	}
}

// TestTailIsBounded: the tail has all changes of the revisions that it answers for, and never many more than it may.
func TestTailIsBounded(t *testing.T) {
	var l tail
	l.from = 2
	for revision := int64(2); revision < 3000; revision++ {
		var events []tailEvent
		for sub := range int32(3) {
			now := version{mod: revision, sub: sub, value: make([]byte, 3000)}
			events = append(events, tailEvent{key: "k", now: now})
		}
		l.add(events)
		if l.bytes > tailBytesMax {
			t.Fatalf("%d bytes at revision %d", l.bytes, revision)
		}
		if found, _, ok := l.next(revision, revision); !ok || len(found) != 3 {
			t.Fatalf("%d changes of revision %d, %v", len(found), revision, ok)
		}
	}
	n := 0
	for from := l.from; from < 3000; {
		found, next, ok := l.next(from, 2999)
		if n += len(found); !ok || next <= from {
			t.Fatalf("revision %d comes after %d, %v", next, from, ok)
		}
		from = next
	}
	if n != 3*int(3000-l.from) || n < 900 {
		t.Errorf("%d changes from revision %d on", n, l.from)
	}
	if _, _, ok := l.next(l.from-1, 2999); ok {
		t.Error("the tail answers for a revision that it has forgotten")
	}
}
