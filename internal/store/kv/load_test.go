package kv

import (
	"bytes"
	"math/rand"
	"testing"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

// TestLoadInBatches: a store that is loaded in small batches equals one that is loaded in one batch and then
// restored from a snapshot, and stays equal. The history may include versions that its compaction has made
// obsolete.
func TestLoadInBatches(t *testing.T) {
	long.Test(t)
	for seed := range int64(60) {
		g := &generator{Rand: rand.New(rand.NewSource(seed))}
		s := newStore()
		for range 200 {
			g.current, _ = s.Revision()
			if c := g.change(); c.Compact == nil {
				applyOne(s, c)
			}
		}
		current, _ := s.Revision()
		compacted := g.Int63n(current+2) - 1
		disk, err := simpleDisk().open()
		if err != nil {
			t.Fatal(err)
		}
		l := NewLoader(disk, 1000, compacted)
		l.target.changesMax = 1 + g.Intn(20)
		loaded := loadWith(t, s, l)

		if disk, err = simpleDisk().open(); err != nil {
			t.Fatal(err)
		}
		want, err := Open(disk, 1000)
		if err == nil {
			err = want.Restore(bytes.NewReader(snapshotOf(t, loadWith(t, s, newLoader(compacted)))))
		}
		if err != nil {
			t.Fatal(err)
		}
		for step := range 20 {
			if compareStores(t, want, loaded); t.Failed() {
				t.Fatalf("seed %d, after %d commands more", seed, step)
			}
			c := Command{Put: &PutRequest{Key: g.key(), Value: []byte("v")}}
			applyOne(want, c)
			applyOne(loaded, c)
		}
	}
}

// TestLoaderOrdersMissingLeases: they are recreated in the order of their keys, so that all members agree.
func TestLoaderOrdersMissingLeases(t *testing.T) {
	l := newLoader(-1)
	for i, key := range []string{"c", "a", "b"} {
		revision := int64(i) + 2
		if err := l.Add(&Change{Key: key, Now: Version{
			ModRevision: revision, CreateRevision: revision, Version: 1, Lease: 7 + int64(i)}}); err != nil {
			t.Fatal(err)
		}
	}
	s, err := l.Store()
	if err != nil {
		t.Fatal(err)
	}
	var order []int64
	for _, lease := range s.LeasesAfter(0, 9) {
		if lease.TTL != 60 || len(s.LeaseKeys(lease.ID)) != 1 {
			t.Errorf("lease %v has keys %q", lease, s.LeaseKeys(lease.ID))
		}
		order = append(order, lease.ID)
	}
	if len(order) != 3 || order[0] != 8 || order[1] != 9 || order[2] != 7 {
		t.Errorf("the leases are %v", order)
	}
}
