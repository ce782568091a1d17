package member

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

// notifyWatches advances the watches whenever the store changes.
func (s *Member) notifyWatches(ctx context.Context) {
	changed := make(chan struct{}, 1)
	s.Store.Notify(changed)
	second := time.NewTimer(wakeup.Until(time.Second))
	defer second.Stop()
	for s.WatchMemory.Sample(); ; {
		s.Watches.Advance()
		select {
		case <-changed:
		case <-second.C:
			second.Reset(wakeup.Until(time.Second))
			s.WatchMemory.Sample()
		case <-ctx.Done():
			return
		}
	}
}
