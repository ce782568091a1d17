// Package levels keeps commands that a member cannot read out of the log. It raises the feature level.
package levels

import (
	"time"

	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Gate admits commands by their feature level. It is safe for concurrent use.
type Gate struct {
	*part.Base

	semaphore chan struct{} // one call at a time surveys the members and proposes

	// Guarded by semaphore.
	rejected   survey // the last survey, if it led to a rejection
	rejectedAt time.Time
}

// New returns a Gate.
func New(b *part.Base) *Gate {
	return &Gate{Base: b, semaphore: make(chan struct{}, 1)}
}
