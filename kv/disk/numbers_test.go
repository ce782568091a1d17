package disk

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"

	"github.com/balsa-raft/balsa/kv"
)

// TestNumbers compares the numbers with a map, while keys are made, written, read and deleted. What they know is right,
// and what was written lately they know.
func TestNumbers(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	const bytesMax = 64 << 10
	n, newest := newNumbers(bytesMax), map[string]kv.Stored{}
	known := 0
	for revision := int64(2); revision < 40_000; revision++ {
		key := fmt.Sprintf("%0*d", 1+r.IntN(20), r.IntN(3000))
		before := newest[key]
		now := kv.Stored{Sub: r.Int32N(3), Length: r.IntN(1 << r.IntN(30)), Version: kv.Version{
			CreateRevision: before.CreateRevision, ModRevision: revision, Version: before.Version.Version + 1,
			Lease: r.Int64() >> r.IntN(64),
		}}
		if now.Version.Version == 1 {
			now.CreateRevision = revision
		}
		if r.IntN(8) == 0 && before.Version.Version > 0 {
			now = kv.Stored{Version: kv.Version{ModRevision: revision}}
		}
		newest[key] = now
		n.commit([]kv.DiskChange{{Key: key, Before: before, Now: now}})
		if v, ok := n.find(key, revision); ok != (now.Version.Version > 0) || ok && !reflect.DeepEqual(v, now) {
			t.Fatalf("%q was written at %d as %+v, and is %+v, %v", key, revision, now, v, ok)
		}
		if _, ok := n.find(key, revision-1); ok {
			t.Fatalf("%q is known at %d, before its newest version", key, revision-1)
		}
		key = fmt.Sprint(r.IntN(3000))
		switch v, ok := n.find(key, revision); {
		case !ok:
		case !reflect.DeepEqual(v, newest[key]):
			t.Fatalf("%q is %+v at %d, and known as %+v", key, newest[key], revision, v)
		default:
			known++
		}
		if size := n.table.bytes(); size > bytesMax {
			t.Fatalf("%d bytes at %d", size, revision)
		}
	}
	if known < 1000 {
		t.Errorf("only %d keys that were written before were known", known)
	}
}

// TestNumbersForgetFewAtOnce: a full table knows the keys that were written last, and nearly as many at all times. It
// goes through more chunks than their numbers can tell apart.
func TestNumbersForgetFewAtOnce(t *testing.T) {
	const bytesMax, each = 2 << 10, 26
	table, least := newNumberTable(bytesMax), bytesMax
	v := kv.Stored{Version: kv.Version{CreateRevision: 2, ModRevision: 2, Version: 1}}
	for i := range 5 * numberChunk {
		table.set(strconv.Itoa(i), &v)
		if i < bytesMax {
			continue
		}
		least = min(least, table.used)
		if oldest := i - table.used + 1; !table.find(strconv.Itoa(oldest), &kv.Stored{}) ||
			table.find(strconv.Itoa(oldest-1), &kv.Stored{}) {
			t.Fatalf("after key %d the table has %d keys, but not the last ones", i, table.used)
		}
	}
	if least < bytesMax/each/2 {
		t.Errorf("the table has had as few as %d keys", least)
	}
}
