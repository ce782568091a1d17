package balsa

import (
	"log/slog"
	"testing"
	"time"
)

// TestLeaseEndsBeforeThePromises: other members have promised, for a time on their clocks, not to elect another
// leader. The leader serves reads for a time on its own clock. That time must be shorter by as much as the other
// clocks may run faster. Otherwise the leader would still serve reads when a new leader has already taken writes.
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
