package kv

import (
	"fmt"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestTrim: obsolete versions are freed in small steps without further commands, whether they belong to many keys or to
// one. None is freed while a read needs it.
func TestTrim(t *testing.T) {
	const versions, versionBytes = 2 * trimOwedMax, storedBytes + 4 + 10
	for name, keys := range map[string]int{"a key": 1, "many keys": versions / 8} {
		s := newStore()
		var log []Command
		for i := range versions {
			log = append(log, put(fmt.Sprintf("%04d", i%keys), "0123456789"))
		}
		s.Apply(slices.Values(entries(log)))
		if s.Trim() {
			t.Errorf("%s: there is something to trim before a compaction", name)
		}
		slow := s.begin()
		slow.pause()
		s.mu.RUnlock()
		mustApply(s, compact(s.current))
		if trimAll(s); s.Size() != versions*versionBytes {
			t.Errorf("%s: a read is in progress, and the size fell to %d", name, s.Size())
		}
		s.mu.RLock()
		slow.end()
		for last := s.Size(); s.Trim(); last = s.Size() {
			if freed := last - s.Size(); freed > trimOwedMax*versionBytes {
				t.Fatalf("%s: %d bytes are freed at once", name, freed)
			}
		}
		if s.Size() != int64(keys)*versionBytes || s.Trim() {
			t.Errorf("%s: %d bytes are left", name, s.Size())
		}
	}
}

// TestTrimKeepsUp: on busy CPUs Trim runs only once per hundreds of writes. The store must still not grow without
// bound.
func TestTrimKeepsUp(t *testing.T) {
	long.Sweep(t)
	s := openEmpty(t, pebbleDisk, 100_000)
	defer s.Close()
	var all TxnRequest
	for i := range 2 * trimPerStep {
		all.Success = append(all.Success, putOp(fmt.Sprint(i), "value"))
	}
	var sizes []int64 // before each compaction
	for range 6 {
		for range 2 {
			applyOne(s, txn(all))
			s.Trim()
		}
		sizes = append(sizes, s.Size())
		current, _ := s.Revision()
		applyOne(s, compact(current))
	}
	if sizes[5] > sizes[1] {
		t.Errorf("the store grows: %v", sizes)
	}
}

// TestTrimTo: it is done only when the space is free, which a pinned read delays.
func TestTrimTo(t *testing.T) {
	s := openEmpty(t, pebbleDisk, 100_000)
	defer s.Close()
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
	s := openEmpty(t, pebbleDisk, 100_000)
	defer s.Close()
	var all TxnRequest
	for i := range trimOwedMax + 2*trimAtOnceMax {
		all.Success = append(all.Success, putOp(fmt.Sprint(i), "value"))
	}
	applyOne(s, txn(all))
	const first = 3
	for revision := int64(first); !s.TrimTo(first); revision++ {
		if revision == first+5 {
			t.Fatal("the first compaction is never done")
		}
		applyOne(s, txn(all))
		applyOne(s, compact(revision))
	}
}
