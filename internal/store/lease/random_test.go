package lease

import (
	"flag"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
)

var seeds = flag.Int("seeds", 60, "how many clusters TestHolders runs")

// TestHolders: under any faults, no client loses a lease early on its own clock, and no client is wrongly notified that
// its lease is gone. Leases that no client renews expire.
func TestHolders(t *testing.T) {
	long.Sweep(t)
	testHolders(t, false)
}

// TestHoldersWithBacklogs: the same holds if renewals do not wait for the applier.
func TestHoldersWithBacklogs(t *testing.T) {
	long.Sweep(t)
	testHolders(t, true)
}

func testHolders(t *testing.T, hasBacklogs bool) {
	var renewed, expired, whileStalled int
	for seed := uint64(1); seed <= uint64(*seeds); seed++ {
		w := newWorld(seed, hasBacklogs)
		w.elect(w.members[0])
		w.start()
		w.After(w.upTo(5*time.Second), w.injectFault)
		w.runUntil(time.Minute)
		w.heal()
		// An earlier command may still make another member the primary, which resets all leases to their full TTL.
		w.runUntil(w.now + lateMax + 2*time.Second + ttlMax*1500*time.Millisecond)
		if left := w.truth.LeasesAfter(0, 1); len(left) > 0 {
			w.Fail("lease %d, which nobody renews, has not expired: the primary is %v", left[0].ID, w.truth.Keeper())
		}
		if w.failure != "" {
			t.Errorf("seed %d: %s", seed, w.failure)
		}
		renewed += w.counts.renewed
		expired += w.counts.expired
		whileStalled += w.counts.whileStalled
	}
	if hasBacklogs && whileStalled < *seeds {
		t.Errorf("members with a stalled applier have confirmed only %d renewals", whileStalled)
	}
	if t.Logf("%d renewals, %d leases have ended", renewed, expired); min(renewed, expired) < 10**seeds {
		t.Error("that shows little")
	}
}
