package alarms

import (
	"context"

	"github.com/balsa-raft/balsa/internal/base/semaphore"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// CorruptionChecker runs the initial and the periodic checks. It is safe for concurrent use.
type CorruptionChecker struct {
	*part.Base
	Alarms *Setter
	Hashes semaphore.Semaphore
}

// NewCorruptionChecker returns a CorruptionChecker.
func NewCorruptionChecker(b *part.Base, alarms *Setter, hashes semaphore.Semaphore) *CorruptionChecker {
	return &CorruptionChecker{Base: b, Alarms: alarms, Hashes: hashes}
}

// Start starts the periodic checks, which run until ctx ends.
func (s *CorruptionChecker) Start(ctx context.Context, start func(func())) {
	start(func() { s.watchCorruption(ctx) })
	start(func() { s.watchDivergence(ctx) })
}
