package kv

import (
	"fmt"
	"testing"
)

// TestTrimOnDiskKeepsUp: on busy CPUs Trim runs only once per hundreds of writes. The store must still not grow without
// bound.
func TestTrimOnDiskKeepsUp(t *testing.T) { eachDisk(t, trimOnDiskKeepsUp) }

func trimOnDiskKeepsUp(t *testing.T, newDisk func() testDisk) {
	s := openStore(t, newDisk, snapshotOf(t, New()))
	defer s.Close()
	var all TxnRequest
	for i := range 4 * trimPerStep {
		all.Success = append(all.Success, putOp(fmt.Sprint(i), "value"))
	}
	var sizes []int64 // before each compaction
	for range 6 {
		for range 8 {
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
