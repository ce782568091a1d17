package node

import (
	"log/slog"
	"testing"
	"time"
)

// TestLeaseEndsBeforeThePromises: followers promise not to elect another leader for a time on their clocks, and the
// leader serves lease reads for a time on its own. The lease must be shorter by the maximum clock drift. Otherwise the
// leader could still serve reads after a new leader has accepted writes.
func TestLeaseEndsBeforeThePromises(t *testing.T) {
	for _, drift := range []float64{clockDriftMin, 0.05, 1} {
		c := Config{ID: 1, Members: []Member{{ID: 1}}, ElectionTimeout: time.Second, ClockDrift: drift,
			Logger: slog.New(slog.DiscardHandler)}.withDefaults().host()
		if onTheirs := time.Duration(float64(c.Lease) * (1 + drift)); c.Lease <= 0 || onTheirs > c.Promise ||
			c.Promise > time.Second {
			t.Errorf("with a drift of %v a lease of %v lasts up to %v on the clocks of those who promise %v",
				drift, c.Lease, onTheirs, c.Promise)
		}
	}
	if c := (Config{ElectionTimeout: time.Second}).withDefaults().host(); c.Lease != 0 || c.Promise != 0 {
		t.Errorf("with clocks of which nothing is known there is a lease of %v", c.Lease)
	}
}
