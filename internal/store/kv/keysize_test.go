package kv

import (
	"fmt"
	"reflect"
	"testing"
)

// TestWeigh: the weights of all keys add up to the store's size, for any page size.
func TestWeigh(t *testing.T) {
	const overhead = storedBytes + 6 // of a version, with its key
	s := newStore()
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
			7:  {Key: "/k/007", Bytes: 2*overhead + 50 + 7, Old: overhead + 7},
			10: {Key: "/k/010", Bytes: 2*overhead + 10, Old: 2*overhead + 10, Deleted: true},
			11: {Key: "/k/011", Bytes: overhead + 11},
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
