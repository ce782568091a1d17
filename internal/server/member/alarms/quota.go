package alarms

import (
	"cmp"
	"context"
	"math"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Quota has this member's storage limit. It is safe for concurrent use.
type Quota struct {
	*part.Base
	Alarms *Setter

	ceiling    atomic.Int64 // see SetCeiling
	rejections chan chan struct{}
	// isNeeded is set while this voter's disk lacks space, and the other voters are no quorum with space.
	isNeeded atomic.Bool
}

// NewQuota returns a Quota.
func NewQuota(b *part.Base, alarms *Setter) *Quota {
	return &Quota{Base: b, Alarms: alarms, rejections: make(chan chan struct{})}
}

// Limit returns the quota in bytes, or math.MaxInt64 if only the disk limits the store.
func (s *Quota) Limit() int64 {
	limit := cmp.Or(s.ceiling.Load(), math.MaxInt64)
	if s.QuotaBackendBytes > 0 {
		return min(limit, s.QuotaBackendBytes)
	}
	return limit
}

// IsUnlimited reports whether only the disk can cause a write to be rejected.
func (s *Quota) IsUnlimited() bool { return s.Limit() == math.MaxInt64 }

// SetCeiling lowers the quota for the sake of other members. Zero restores this member's own.
func (s *Quota) SetCeiling(bytes int64) { s.ceiling.Store(bytes) }

// Run monitors the store and the disk, until ctx ends.
func (s *Quota) Run(ctx context.Context) { (&monitor{Quota: s}).run(ctx) }
