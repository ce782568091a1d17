package roundtrip

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestWindowFollowsRoundTrips(t *testing.T) {
	const near, busy, far = 100 * time.Microsecond, 5 * time.Millisecond, 40 * time.Millisecond
	for _, c := range []struct {
		pings   []time.Duration
		batches int
	}{
		{nil, 1},
		{[]time.Duration{near, busy, busy, busy, far}, 1},
		{[]time.Duration{far, far, near}, 1},
		{[]time.Duration{2 * time.Millisecond}, BatchesMax},
		{[]time.Duration{near, far, far}, BatchesMax},
	} {
		synctest.Test(t, func(t *testing.T) {
			var e Estimator
			e.Observe(1, far) // a removed member
			time.Sleep(2 * expiry)
			e.Observe(2, near)
			for _, took := range c.pings {
				e.Observe(3, took)
			}
			w := NewWindow(&e)
			for open, retry := w.IsOpen(); open || retry != nil; open, retry = w.IsOpen() {
				if open {
					w.Start()
				} else {
					<-retry
				}
			}
			if w.inFlight != c.batches {
				t.Errorf("after pings of %v, %d batches are in flight, want %d", c.pings, w.inFlight, c.batches)
			}
		})
	}
}
