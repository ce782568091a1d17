package kv

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
)

// These tests use more data than a store may hold in memory for one call.
const (
	manyValues = 400
	largeBytes = 100 << 10
)

// watchedDisk records how much is read and written.
type watchedDisk struct {
	Disk
	valuesFound int
	batchBytes  int // of the largest one
	onFind      func()
}

type watchedReader struct {
	DiskReader
	of *watchedDisk
}

func (d *watchedDisk) Read() (DiskReader, error) {
	r, err := d.Disk.Read()
	return watchedReader{r, d}, err
}

func (d *watchedDisk) Commit(b *DiskBatch) error {
	n := 0
	for i := range b.Changes {
		n += len(b.Changes[i].Now.Value)
	}
	d.batchBytes = max(d.batchBytes, n)
	return d.Disk.Commit(b)
}

func (d *watchedDisk) CommitNow(b *DiskBatch) error { return d.Commit(b) }

func (r watchedReader) Find(key string, revision int64, value bool) (Stored, bool, error) {
	if r.of.onFind != nil {
		r.of.onFind()
	}
	if value {
		r.of.valuesFound++
	}
	return r.DiskReader.Find(key, revision, value)
}

func (r watchedReader) Events(
	key, end string, from, to, compacted int64, previous func(string) bool, visit func(string, *Stored, *Stored) bool,
) error {
	return r.DiskReader.Events(key, end, from, to, compacted, previous, func(key string, now, before *Stored) bool {
		if len(before.Value) > 0 {
			r.of.valuesFound++
		}
		return visit(key, now, before)
	})
}

// watchedStore returns a store with the given number of large values, none of which is cached.
func watchedStore(t *testing.T, keys int) (*Store, *watchedDisk) {
	t.Helper()
	disk := &watchedDisk{Disk: newMemDisk()}
	s, err := Open(disk, 0)
	if err != nil {
		t.Fatal(err)
	}
	for i := range keys {
		mustApply(s, put(fmt.Sprintf("%04d", i), strings.Repeat("x", largeBytes)))
	}
	return s, disk
}

func liveBytes() int {
	var m runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&m)
	return int(m.HeapAlloc)
}

// TestEventsOfALargeDelete: previous values are read only for the keys that need them, and one at a time.
func TestEventsOfALargeDelete(t *testing.T) {
	s, disk := watchedStore(t, manyValues)
	defer s.Close()
	mustApply(s, Command{DeleteRange: &DeleteRangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}})
	revision, _ := s.Revision()
	for _, from := range []string{"the tail", "the disk"} {
		disk.valuesFound = 0
		wanted := func(key string) bool { return key == "0007" }
		err := s.EventsIn("", "", revision, revision, wanted, func(e *Event) bool {
			if e.Before.Version != 1 || (len(e.Before.Value) == largeBytes) != (e.Key == "0007") {
				t.Fatalf("from %s: %s was version %d, of %d bytes", from, e.Key, e.Before.Version, len(e.Before.Value))
			}
			return true
		})
		if err != nil || disk.valuesFound != 1 {
			t.Errorf("from %s: %d values are read where one is wanted, %v", from, disk.valuesFound, err)
		}
		before, first := liveBytes(), 0
		err = s.EventsIn("", "", revision, revision, nil, func(*Event) bool { first = liveBytes(); return false })
		if err != nil || first-before > manyValues*largeBytes/4 {
			t.Errorf("from %s: the first event takes %d bytes, %v", from, first-before, err)
		}
		dropTail(t, s)
	}
}

// TestSortedRangeKeepsFew: a range with an order and a limit never has all its keys in memory.
func TestSortedRangeKeepsFew(t *testing.T) {
	s, _ := watchedStore(t, 100)
	defer s.Close()
	for _, r := range []RangeRequest{
		{SortOrder: SortDescend}, {SortOrder: SortDescend, SortTarget: SortByMod}, {MinModRevision: 100},
	} {
		r.Key, r.RangeEnd, r.Limit = []byte{0}, []byte{0}, 2
		got, err := s.Range(r)
		if err != nil || len(got.KVs) != 2 || got.Count != 100 || string(got.KVs[0].Key) < "0098" || cap(got.KVs) > 16 {
			t.Errorf("%+v: %d of %d keys, capacity %d, %v", r, len(got.KVs), got.Count, cap(got.KVs), err)
		}
	}
}

// TestBatchIsCommittedInParts: a batch of small commands that write much data is committed in several parts.
func TestBatchIsCommittedInParts(t *testing.T) {
	s, disk := watchedStore(t, 1)
	defer s.Close()
	again := logEntry{Command: Command{Put: &PutRequest{Key: []byte("0000"), IgnoreValue: true}}}
	if err := s.Apply(slices.Values(slices.Repeat([]logEntry{again}, manyValues))); err != nil {
		t.Fatal(err)
	}
	if revision, _ := s.Revision(); revision != manyValues+2 || disk.batchBytes > pendingBytesMax {
		t.Errorf("revision %d, after a batch of %d bytes", revision, disk.batchBytes)
	}
}

// TestCloseEndsLongReads: a member that stops does not wait until a hash or a backup has read all keys.
func TestCloseEndsLongReads(t *testing.T) {
	s, _ := watchedStore(t, 3)
	r, closed, visited := s.Revisions(), make(chan error, 1), 0
	err := r.Each(func(*Change) error {
		if visited++; visited == 1 {
			go func() { closed <- s.Close() }()
			for !s.backend.closing.Load() {
				runtime.Gosched()
			}
		}
		return nil
	})
	if r.Close(); !errors.Is(err, errClosed) || visited != 1 {
		t.Errorf("after %d changes: %v", visited, err)
	}
	if err := <-closed; err != nil {
		t.Error(err)
	}
}

func TestCountLeaseKeys(t *testing.T) {
	s, _ := watchedStore(t, 0)
	defer s.Close()
	mustApply(s, Command{LeaseGrant: &LeaseGrantRequest{ID: 7, TTL: 60}})
	for _, key := range "abcb" {
		mustApply(s, Command{Put: &PutRequest{Key: []byte{byte(key)}, Lease: 7}})
	}
	mustApply(s, put("a", "without the lease"))
	if of7, of8 := s.CountLeaseKeys(7), s.CountLeaseKeys(8); of7 != 2 || of8 != 0 {
		t.Errorf("the leases have %d and %d keys", of7, of8)
	}
}
