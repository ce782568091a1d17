package kv

import (
	"fmt"
	"reflect"
	"testing"
	"unsafe"
)

// TestWeigh: the weights of all keys add up to the store's size, for any page size.
func TestWeigh(t *testing.T) {
	s := New()
	for i := range 1000 {
		applyOne(s, Command{Put: &PutRequest{Key: b(fmt.Sprintf("/k/%03d", i)), Value: make([]byte, i)}})
	}
	applyOne(s, Command{Put: &PutRequest{Key: b("/k/007"), Value: make([]byte, 50)}})
	applyOne(s, Command{DeleteRange: &DeleteRangeRequest{Key: b("/k/010")}})
	for _, most := range []int{1, 7, 256, 1000, 5000} {
		var got []Weight
		var size int64
		next, steps := "", 0
		for started := false; !started || next != ""; started = true {
			next = s.Weigh(next, "", most, func(w Weight) {
				got = append(got, w)
				size += w.Bytes
			})
			steps++
		}
		if len(got) != 1000 || size != s.Size() || steps != (1000+most-1)/most {
			t.Errorf("in steps of %d: %d keys of %d bytes in %d steps, want 1000 of %d",
				most, len(got), size, steps, s.Size())
		}
		for i, want := range map[int]Weight{
			7: {Key: "/k/007", Bytes: chainBytes + 6 + 2*versionBytes + 50 + 7, Old: versionBytes + 7},
			10: {Key: "/k/010", Bytes: chainBytes + 6 + 2*versionBytes + 10,
				Old: chainBytes + 6 + 2*versionBytes + 10, Deleted: true},
			11: {Key: "/k/011", Bytes: chainBytes + 6 + versionBytes + 11},
		} {
			if !reflect.DeepEqual(got[i], want) {
				t.Errorf("%+v, want %+v", got[i], want)
			}
		}
	}
	var some []string
	s.Weigh("/k/100", "/k/103", 100, func(w Weight) { some = append(some, w.Key) })
	if fmt.Sprint(some) != "[/k/100 /k/101 /k/102]" {
		t.Errorf("a range has %v", some)
	}
}

// TestChainIsSmall: there is one chain per key. Go's size classes are 112 bytes and then 128, so a chain must fit in
// 112.
func TestChainIsSmall(t *testing.T) {
	if size := unsafe.Sizeof(chain{}); size > 112 {
		t.Errorf("a chain takes %d bytes", size)
	}
}
