package alarms

import (
	"context"
	"math"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Quota has this member's storage limit. It is safe for concurrent use.
type Quota struct {
	*part.Base
	Alarms *Setter

	limit      int64 // in bytes, never 0
	unlimited  bool
	rejections chan chan struct{}
	// isNeeded is set while this voter's disk lacks space, and the other voters are no quorum with space.
	isNeeded atomic.Bool
}

// NewQuota returns a Quota.
func NewQuota(b *part.Base, alarms *Setter) *Quota {
	s := &Quota{Base: b, Alarms: alarms, limit: b.QuotaBackendBytes, rejections: make(chan chan struct{})}
	switch {
	case b.QuotaBackendBytes > 0:
	case b.OnDisk: // only the disk limits the store
		s.limit, s.unlimited = math.MaxInt64, true
	case b.QuotaBackendBytes < 0:
		s.limit, s.unlimited = b.MemoryBytes, true
	default:
		s.limit = b.MemoryBytes / 3 * 2 // the rest is for work on the store, and for garbage
	}
	return s
}

// Run monitors the store and the disk, until ctx ends.
func (s *Quota) Run(ctx context.Context) { (&monitor{Quota: s}).run(ctx) }
