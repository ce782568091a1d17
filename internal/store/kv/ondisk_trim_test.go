package kv

import (
	"fmt"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestTrimOnDiskKeepsUp: on busy CPUs Trim runs only once per hundreds of writes. The store must still not grow without
// bound.
func TestTrimOnDiskKeepsUp(t *testing.T) {
	long.Sweep(t)
	s := openStore(t, pebbleDisk, snapshotOf(t, New()))
	defer s.Close()
	var all TxnRequest
	for i := range 2 * trimPerStep {
		all.Success = append(all.Success, putOp(fmt.Sprint(i), "value"))
	}
	var sizes []int64 // before each compaction
	for range 6 {
		for range 2 {
			applyOne(s.Store, txn(all))
			s.Trim()
		}
		sizes = append(sizes, s.Size())
		current, _ := s.Revision()
		applyOne(s.Store, compact(current))
	}
	if sizes[5] > sizes[1] {
		t.Errorf("the store grows: %v", sizes)
	}
}

// TestTrimTo: it is done only when the space is free, which a pinned read delays.
func TestTrimTo(t *testing.T) {
	trimTo(t, New())
	s := openStore(t, pebbleDisk, snapshotOf(t, New()))
	defer s.Close()
	trimTo(t, s.Store)
}

func trimTo(t *testing.T, s *Store) {
	var all TxnRequest
	for i := range 100 {
		all.Success = append(all.Success, putOp(fmt.Sprint(i), "value"))
	}
	for range 2 * trimOwedMax / 100 {
		applyOne(s, txn(all))
	}
	pinned, err := s.Pin(2)
	if err != nil {
		t.Fatal(err)
	}
	defer pinned.Close()
	before := s.Size()
	applyOne(s, compact(pinned.Current))
	for range 100 {
		if s.TrimTo(pinned.Current) {
			t.Fatal("done during a read of a compacted revision")
		}
	}
	pinned.Close()
	for !s.TrimTo(pinned.Current) {
	}
	if after := s.Size(); after > before/20 {
		t.Errorf("%d of %d bytes are left", after, before)
	}
}

// TestLaterCompactionsDoNotStarveTrimTo: the floor rises between any two steps.
func TestLaterCompactionsDoNotStarveTrimTo(t *testing.T) {
	s := openStore(t, pebbleDisk, snapshotOf(t, New()))
	defer s.Close()
	var all TxnRequest
	for i := range trimOwedMax + 2*trimAtOnceMax {
		all.Success = append(all.Success, putOp(fmt.Sprint(i), "value"))
	}
	applyOne(s.Store, txn(all))
	const first = 3
	for revision := int64(first); !s.TrimTo(first); revision++ {
		if revision == first+5 {
			t.Fatal("the first compaction is never done")
		}
		applyOne(s.Store, txn(all))
		applyOne(s.Store, compact(revision))
	}
}
