package lease

import (
	"io"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// TestLeasesEndOnTime: each lease expires at its deadline, whatever other leases are renewed, revoked and swept.
func TestLeasesEndOnTime(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	a := newHarness(t, 1000, 1)
	over := map[int64]time.Duration{}
	grant := func(from, to int64) {
		for id := from; id < to; id++ {
			ttl := 5 + random.Int64N(20)
			a.do(kv.Command{LeaseGrant: &kv.LeaseGrantRequest{ID: id, TTL: ttl}})
			over[id] = a.clock + time.Duration(ttl)*time.Second
		}
		a.elapse(100 * time.Millisecond)
	}
	grant(2, sweepMin)
	a.elapse(3 * time.Second)
	for id := int64(2); id < sweepMin; id++ {
		switch l, _ := a.store.Lease(id); random.IntN(4) {
		case 0:
			if err := a.renew(id); err != nil {
				t.Fatal(err)
			}
			over[id] = a.clock + time.Duration(l.TTL)*time.Second
		case 1, 2:
			a.do(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: id}})
			delete(over, id)
		}
	}
	if grant(sweepMin, sweepMin+10); a.Leases() != len(over)+1 {
		t.Fatalf("after the sweep %d leases are counted, want %d", a.Leases(), len(over)+1)
	}
	for len(over) > 0 {
		a.elapse(100 * time.Millisecond)
		a.commit()
		for id, at := range over {
			_, exists := a.store.Lease(id)
			if exists && a.clock > at+time.Second || !exists && a.clock < at {
				t.Fatalf("lease %d expires at %v; at %v it exists: %v", id, at, a.clock, exists)
			}
			if !exists {
				delete(over, id)
			}
		}
	}
}

// TestSweepAfterRevocations: revoked leases are forgotten without a further grant.
func TestSweepAfterRevocations(t *testing.T) {
	const leases = 4 * sweepMin
	a := newHarness(t, 1000, leases)
	for id := int64(1); id < leases; id++ {
		a.do(kv.Command{LeaseRevoke: &kv.LeaseRevokeRequest{ID: id}})
	}
	a.elapse(time.Second)
	if a.Leases() != 1 || cap(a.due) > sweepMin {
		t.Errorf("%d leases are tracked, in a queue for %d", a.Leases(), cap(a.due))
	}
}

// TestRenewalAfterAFailedRead: a partitioned primary may have a successor, which expires the lease.
func TestRenewalAfterAFailedRead(t *testing.T) {
	a := newHarness(t, 10, 1)
	all := []*Renewal{{ID: 1}, {ID: 1, Look: true}, {ID: 2}}
	a.Renew(a.clock, all...)
	a.ReadEnded(a.clock, io.ErrClosedPipe)
	for _, r := range all {
		if r.Err != io.ErrClosedPipe {
			t.Errorf("%+v", *r)
		}
	}
}

// TestRenewalWaitsForItsOwnRead: a read that started before a renewal does not prove who is the primary when it
// arrives.
func TestRenewalWaitsForItsOwnRead(t *testing.T) {
	a := newHarness(t, 10, 1)
	first, second := &Renewal{ID: 1}, &Renewal{ID: 1}
	a.Renew(a.clock, first)
	a.Effects()
	a.Renew(a.clock, second)
	if e := a.Effects(); e.Read {
		t.Error("a second read starts while the first is in flight")
	}
	a.ReadEnded(a.clock, nil)
	if e := a.Effects(); len(e.Answered) != 1 || e.Answered[0] != first || !e.Read {
		t.Errorf("after the first read: %+v", e)
	}
}

// TestLookDoesNotRenew: a monitor that asks for the time to live must not keep a dead client's lock alive.
func TestLookDoesNotRenew(t *testing.T) {
	a := newHarness(t, 3, 1)
	for range 50 {
		a.Renew(a.clock, &Renewal{ID: 1, Look: true})
		a.elapse(100 * time.Millisecond)
		a.commit()
	}
	if a.expired != 1 {
		t.Error("the lease has not expired")
	}
}
