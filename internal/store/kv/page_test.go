package kv

import (
	"errors"
	"fmt"
	"reflect"
	"testing"
)

// TestPages: the pages of a range together are what Range returns, whatever is written meanwhile.
func TestPages(t *testing.T) {
	s := newStore()
	for i := range 1000 {
		mustApply(s, put(fmt.Sprintf("k%03d", i), fmt.Sprint(i)))
	}
	for _, r := range []RangeRequest{
		{Key: b("k"), RangeEnd: b("l")}, {Key: b("k"), RangeEnd: b("l"), Limit: 450},
		{Key: b("k5"), RangeEnd: []byte{0}, KeysOnly: true}, {Key: b("k7")}, {Key: b("k007")}, {Key: b("k"),
			RangeEnd: b("l"), Revision: 500},
	} {
		whole, err := s.Range(r)
		if err != nil {
			t.Fatal(err)
		}
		var kvs []KeyValue
		next, pages := r, 0
		for more := true; more; pages++ {
			page, err := s.Page(next, 1000)
			if err != nil || len(page.KVs) > 30 || page.Count != int64(len(page.KVs)) {
				t.Fatalf("a page of %d: %v", len(page.KVs), err)
			}
			if next.Revision == 0 {
				next.Revision = page.Revision
			}
			kvs, more = append(kvs, page.KVs...), page.More
			if r.Limit > 0 {
				if next.Limit -= page.Count; next.Limit == 0 {
					break
				}
			}
			if more {
				next.Key = append(page.KVs[len(page.KVs)-1].Key, 0)
			}
			mustApply(s, put(fmt.Sprintf("k%03d", pages), "new"))
		}
		if !reflect.DeepEqual(kvs, whole.KVs) {
			t.Errorf("%s: %d keys in %d pages, want %d", show(r), len(kvs), pages, len(whole.KVs))
		}
	}
}

func TestPageRejects(t *testing.T) {
	s := storeOf(put("a", "1"), put("a", "2"), compact(3))
	for _, test := range []struct {
		r    RangeRequest
		want error
	}{
		{RangeRequest{}, ErrEmptyKey}, {RangeRequest{Key: b("a"), Revision: 2}, ErrCompacted}, {
			RangeRequest{Key: b("a"), Revision: 9}, ErrFutureRevision},
	} {
		if _, err := s.Page(test.r, 1); !errors.Is(err, test.want) {
			t.Errorf("%s: %v, want %v", show(test.r), err, test.want)
		}
	}
}
