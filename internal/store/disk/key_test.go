package disk

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"math"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/cockroachdb/pebble/v2"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// sampleKeys returns keys that are easy to order wrongly: prefixes of each other, with 0x00 and 0xff bytes.
func sampleKeys() (keys [][]byte) {
	parts := []string{"", "\x00", "\x01", "\x0d", "a", "\xff"}
	for _, a := range parts {
		for _, b := range parts {
			for _, c := range parts {
				if k := a + b + c; k != "" {
					keys = append(keys, []byte(k))
				}
			}
		}
	}
	return keys
}

func sampleVersions() []kv.Stored {
	put := func(created, mod int64, sub int32, number, lease int64, length int) kv.Stored {
		return kv.Stored{
			Version: kv.Version{CreateRevision: created, ModRevision: mod, Version: number, Lease: lease},
			Sub:     sub, Length: length,
		}
	}
	return []kv.Stored{
		put(2, 2, 0, 1, 0, 0),
		{Version: kv.Version{ModRevision: 2}, Sub: 1},
		put(2, 3, 0, 2, -5, 1),
		put(2, 255, 0, 3, math.MaxInt64, 300),
		put(2, 256, 0, 4, math.MinInt64, 1<<20),
		put(2, math.MaxInt64/2, math.MaxInt32, math.MaxInt64/2, 0, math.MaxInt32),
	}
}

func TestComparer(t *testing.T) {
	var prefixes, suffixes [][]byte
	for _, k := range sampleKeys() {
		prefixes = append(prefixes, appendKey(nil, k))
	}
	for _, v := range sampleVersions() {
		suffixes = append(suffixes, appendVersion(nil, "", &v)[2:])
	}
	if err := pebble.CheckComparer(comparer, prefixes[:60], suffixes); err != nil {
		t.Error(err)
	}
}

// same reports whether two versions are equal, without their values.
func same(a, b *kv.Stored) bool {
	x, y := *a, *b
	x.Value, y.Value = nil, nil
	return reflect.DeepEqual(x, y)
}

// TestKeyOrder: versions are sorted by key, and then newest first.
func TestKeyOrder(t *testing.T) {
	long.Sweep(t)
	type made struct {
		key []byte
		kv.Stored
	}
	var all []made
	for _, k := range sampleKeys() {
		for _, v := range sampleVersions() {
			all = append(all, made{k, v})
		}
	}
	for _, a := range all {
		x := appendVersion(nil, a.key, &a.Stored)
		var v kv.Stored
		if key, err := parseVersion(x, &v); err != nil || !bytes.Equal(key, a.key) || !same(&v, &a.Stored) {
			t.Fatalf("%q %+v is read as %q %+v, %v", a.key, a.Stored, key, v, err)
		}
		if len(x)-len(a.key)-2 > suffixBytes {
			t.Fatalf("%+v has a suffix of %d bytes", a.Stored, len(x)-len(a.key)-2)
		}
		if compare(appendKey(nil, a.key), x) >= 0 {
			t.Fatalf("the seek for %q lands after %+v", a.key, a.Stored)
		}
		if m := (position{a.ModRevision, a.Sub}); compare(appendPosition(nil, a.key, m), x) != 0 {
			t.Fatalf("%+v is not found by its position", a.Stored)
		}
		for _, b := range all {
			y := appendVersion(nil, b.key, &b.Stored)
			want := cmp.Or(bytes.Compare(a.key, b.key),
				cmp.Compare(b.ModRevision, a.ModRevision), cmp.Compare(b.Sub, a.Sub))
			if got := compare(x, y); got != want {
				t.Fatalf("%q %+v and %q %+v compare as %d, want %d", a.key, a.Stored, b.key, b.Stored, got, want)
			}
		}
		for _, revision := range []int64{1, 2, 3, 254, 255, 256, 257} {
			// A read at a revision must see what was made in it, and nothing that is newer.
			if sees := compare(appendAt(nil, a.key, revision), x) < 0; sees != (a.ModRevision <= revision) {
				t.Fatalf("a read at %d sees %+v: %v", revision, a.Stored, sees)
			}
		}
	}
}

// TestSeparator: the separator of two keys is at least the first, and less than the second.
func TestSeparator(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	keys, versions := sampleKeys(), sampleVersions()
	draw := func() []byte {
		k := keys[r.IntN(len(keys))]
		switch r.IntN(3) {
		case 0:
			return appendKey(nil, k)
		case 1:
			return appendEvent(nil, position{r.Int64N(1000), int32(r.IntN(5))})
		}
		return appendVersion(nil, k, &versions[r.IntN(len(versions))])
	}
	for range 100_000 {
		a, b := draw(), draw()
		if compare(a, b) >= 0 {
			continue
		}
		if s := separator(nil, a, b); compare(a, s) > 0 || compare(s, b) >= 0 {
			t.Fatalf("the separator of %x and %x is %x", a, b, s)
		}
	}
}

// FuzzParseVersion: arbitrary bytes are either rejected, or decode to a version that round-trips.
func FuzzParseVersion(f *testing.F) {
	for _, v := range sampleVersions() {
		f.Add(appendVersion(nil, []byte("key"), &v))
	}
	f.Add([]byte{})
	f.Add([]byte{kindVersion, 0, 200})
	f.Fuzz(func(t *testing.T, b []byte) {
		var v, w kv.Stored
		key, err := parseVersion(b, &v)
		if err != nil {
			return
		}
		again, err := parseVersion(appendVersion(nil, key, &v), &w)
		if err != nil || !bytes.Equal(again, key) || !same(&v, &w) {
			t.Fatalf("%x is %q %+v, which is written and read as %q %+v, %v", b, key, v, again, w, err)
		}
	})
}

// FuzzParseValues is FuzzParseVersion for the other record formats.
func FuzzParseValues(f *testing.F) {
	for _, v := range sampleVersions() {
		f.Add(appendChange(nil, &kv.DiskChange{Key: "key", Before: v}))
		f.Add(appendChange(nil, &kv.DiskChange{Key: "key", Now: v}))
	}
	f.Add(appendEvent(nil, position{3, 4}))
	f.Add(appendLeased(nil, -5, "key"))
	f.Add(appendCurrent(nil, 7))
	f.Add(appendState(nil, &kv.DiskState{Index: 1, Compacted: -1}))
	f.Add((&trimState{bytes: 7}).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		again := func(what string, written []byte) {
			if !bytes.Equal(written, b) {
				t.Fatalf("%x is %s, which is written as %x", b, what, written)
			}
		}
		if m, err := parseEvent(b); err == nil {
			again("an event", appendEvent(nil, m))
		}
		if key, err := parseLeased(b); err == nil {
			again("a lease's key", appendLeased(nil, int64(binary.BigEndian.Uint64(b[1:])), key))
		}
		if number, err := parseCurrent(b); err == nil {
			again("the store in use", appendCurrent(nil, number))
		}
		var state kv.DiskState
		if parseState(b, &state) {
			again("a state", appendState(nil, &state))
		}
		var trim trimState
		if trim.parse(b) {
			again("a trim", trim.append(nil))
		}
		if c, err := parseChange(b); err == nil && len(c.key) > len(b) {
			t.Fatalf("%x has a key of %d bytes", b, len(c.key))
		}
	})
}
