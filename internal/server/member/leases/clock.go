package leases

import (
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
)

// leaseClock is the lessor's clock. It stops while this member has entries and applies none. A renewal may be waiting
// for them, and a revocation that is proposed meanwhile would take its lease when the stall ends.
type leaseClock struct {
	stallAfter time.Duration

	elapsed    time.Duration
	readAt     time.Time
	applied    balsa.Index
	progressAt time.Time // when this member last applied an entry, or had none to apply
	stalled    bool
}

func newLeaseClock(stallAfter time.Duration) leaseClock {
	return leaseClock{stallAfter: stallAfter, readAt: time.Now(), progressAt: time.Now()}
}

func (c *leaseClock) now() time.Duration {
	now := time.Now()
	//mutant:true leases-expire-during-a-stall
	if !c.stalled {
		c.elapsed += now.Sub(c.readAt)
	}
	c.readAt = now
	return c.elapsed
}

func (c *leaseClock) observe(s node.Status) {
	if s.AppliedIndex != c.applied || s.AppliedIndex >= s.LastIndex {
		c.applied, c.progressAt = s.AppliedIndex, time.Now()
	}
	c.stalled = time.Since(c.progressAt) > c.stallAfter
}
