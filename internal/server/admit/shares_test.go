package admit

import (
	"testing"

	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// TestShares: a share is a third of what the rest leaves free, however much of it is used, and never nothing.
func TestShares(t *testing.T) {
	for _, test := range []struct{ others, leases, limit, capacity int64 }{
		{100, 0, 300, 450},
		{100, 300, 300, 300},
		{100, 1600, 300, 100}, // a list of the leases still fits
		{970, 0, 62, 15},
	} {
		b := fakeBudget(&heap{})
		b.leases.read = func() int64 { return test.leases }
		b.updateCapacity(heap{live: test.others + test.leases})
		if limit := b.leases.limit.Load(); limit != test.limit || b.Capacity() != test.capacity {
			t.Errorf("%+v: the limit is %d, and the capacity %d", test, limit, b.Capacity())
		}
	}
}

// TestLeaseHolders: a lease counts once, and only while it exists.
func TestLeaseHolders(t *testing.T) {
	var h leaseHolders
	var ann, bob fair.Ledger
	for id := range int64(10) {
		h.add(id, &ann)
		h.add(id, &bob)
	}
	h.add(10, &bob)
	kept := h.sweep(func(id int64) bool { return id < 3 })
	if kept != 3 || h.count() != 3 || ann.Held(fair.Leases) != 3*LeaseBytes || !bob.HoldsNothing() {
		t.Errorf("%d leases are kept: %d and %d bytes", kept, ann.Held(fair.Leases), bob.Held(fair.Leases))
	}
}
