package starter

import (
	"context"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
)

const (
	// discardInterval is how often a replica with a full disk asks whether a new copy would fit.
	discardInterval = 5 * time.Second
	// recopyInterval spares the leader if a new copy fills the disk again.
	recopyInterval = 5 * time.Minute
)

// awaitSpace returns when the disk has space, or a replica has discarded its data to copy it again.
func (s *supervisor) awaitSpace(ctx context.Context, cause error) error {
	waiting, stop := context.WithCancel(ctx)
	var discarding sync.WaitGroup
	if s.rejoinsIfFenced() { // a replica that can copy its data again
		discarding.Go(func() {
			defer stop()
			s.awaitDiscard(waiting)
		})
	}
	// There may be free bytes, but no inodes or no quota for this user. It fails only if its context ends.
	_ = s.ports.AwaitSpace(waiting, cause, s.backoff(time.Second, time.Minute))
	stop()
	discarding.Wait()
	return ctx.Err()
}

// discard deletes the data of a replica whose disk is full, or returns why not.
func (s *supervisor) discard(ctx context.Context) error {
	dir, err := s.Place.InspectFor(&s.Settings)
	if err != nil {
		return err
	}
	return discardOutgrown(ctx, &s.Settings, s.Deps, dir)
}

func (s *supervisor) awaitDiscard(ctx context.Context) {
	var logged string
	for wakeup.Sleep(ctx, max(discardInterval, time.Until(s.discardedAt.Add(recopyInterval)))) {
		err := s.discard(ctx)
		if err == nil {
			s.discardedAt = time.Now()
			s.Logger.Warn("deleted the data of this replica because its disk is full; copying it again")
			return
		}
		if ctx.Err() == nil && err.Error() != logged {
			logged = err.Error()
			s.Logger.Warn("cannot replace the data of this replica yet; will retry", "cause", logged)
		}
	}
}
