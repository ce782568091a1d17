package disk

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/memdisk"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// randomHistory has puts, deletes and leases on keys that are prefixes of each other.
func randomHistory(t *testing.T, seed uint64) *kv.Store {
	s, r := memdisk.NewStore(), rand.New(rand.NewPCG(seed, 0))
	err := s.Apply(func(yield func(balsa.Entry[kv.Command, kv.Response]) bool) {
		for i := range balsa.Index(2000) {
			key := append(fmt.Append(nil, r.IntN(150)), make([]byte, r.IntN(3))...)
			c := kv.Command{Put: &kv.PutRequest{Key: key, Value: bytes.Repeat(key, r.IntN(90)), Lease: r.Int64N(4)}}
			switch n := r.IntN(300); {
			case n == 0:
				c = kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: 1 + r.Int64N(3)}}
			case n < 20:
				c = kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: 1 + r.Int64N(3), TTL: 60}}
			case n < 80:
				c = kv.Command{DeleteRange: &kv.DeleteRangeRequest{Key: key, RangeEnd: append(key, 1)}}
			}
			yield(balsa.NewEntry[kv.Command, kv.Response](i+1, 1, c, nil))
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// successorSpy finds the disk that a restore fills.
type successorSpy struct {
	kv.Disk
	next *kv.Disk
}

func (s successorSpy) Successor() (next kv.Disk, err error) {
	*s.next, err = s.Disk.Successor()
	return *s.next, err
}

// loadedRecords loads a history, and returns Pebble's records and some counts. Compacted 0 loads it as a snapshot.
func loadedRecords(t *testing.T, from *kv.Store, compacted int64, sortDir string) (records []string) {
	check := func(errs ...error) {
		t.Helper()
		if err := errors.Join(errs...); err != nil {
			t.Fatal(err)
		}
	}
	d, err := Open(Options{
		Dir: t.TempDir(), SortDir: sortDir, MemtableBytes: 64 << 10, blockKeys: 4, UnsafeNoFsync: true,
	})
	check(err)
	var s *kv.Store
	if compacted == 0 {
		s, err = kv.Open(successorSpy{d, &d}, 1<<20)
		check(err)
		var snapshot bytes.Buffer
		write, err := from.Snapshot()
		check(err, write(&snapshot), s.Restore(&snapshot))
	} else {
		l, r := kv.NewLoader(d, 16<<10, compacted), from.Revisions()
		defer r.Close()
		check(l.Lease(2, 60), r.Each(l.Add))
		s, err = l.Store()
		check(err)
	}
	defer s.Close()
	it, err := d.(*store).db.NewIter(nil)
	check(err)
	defer it.Close()
	for it.First(); it.Valid(); it.Next() {
		switch m, err := parseEvent(it.Key()); {
		case err == nil && m.mod <= compacted: // its value names a version that is trimmed, or was never written
			records = append(records, fmt.Sprint(m))
		case !slices.Contains([]byte{kindBlock, kindState, kindTrim}, it.Key()[0]):
			records = append(records, fmt.Sprintf("%q %q", it.Key(), it.Value()))
		}
	}
	for revision := d.State().Current; revision > max(compacted, 1); revision -= 37 {
		r, err := s.Range(kv.RangeRequest{
			Key: []byte("11"), RangeEnd: []byte("8"), Revision: revision, CountOnly: true,
		})
		check(err)
		records = append(records, fmt.Sprint(r.Count))
	}
	return append(records, fmt.Sprint(s.Size(), d.State().Keys))
}

func TestBulkLoadWritesWhatCommitWrites(t *testing.T) {
	for seed, compacted := range []int64{0, -1, 700, 1200} {
		from := randomHistory(t, uint64(seed))
		if !slices.Equal(loadedRecords(t, from, compacted, t.TempDir()), loadedRecords(t, from, compacted, "")) {
			t.Errorf("compacted at %d: the records differ", compacted)
		}
	}
}

func TestBulkLoadRejectsAnImpossibleHistory(t *testing.T) {
	d, err := Open(Options{Dir: t.TempDir(), SortDir: t.TempDir(), UnsafeNoFsync: true})
	if err != nil {
		t.Fatal(err)
	}
	defer d.Close()
	l := kv.NewLoader(d, 1<<20, -1)
	defer l.Abort()
	for revision := int64(2); revision <= 3; revision++ {
		l.Add(&kv.Change{Key: "a", Now: kv.Version{CreateRevision: revision, ModRevision: revision, Version: 1}})
	}
	if _, err := l.Store(); err == nil {
		t.Error("a key was created twice")
	}
}
