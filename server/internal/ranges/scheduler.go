package ranges

import (
	"context"
	"runtime"

	"github.com/balsa-raft/balsa/server/internal/etcdapi"
)

// Scheduler limits the CPUs that large ranges use, so that small requests do not wait for one.
type Scheduler struct {
	encoding semaphore // half of the CPUs
	// measuring is separate, or clients that retry a rejected range would delay the ranges that hold the memory.
	measuring semaphore
}

func NewScheduler() *Scheduler {
	return &Scheduler{encoding: make(semaphore, max(1, runtime.GOMAXPROCS(0)/2)), measuring: make(semaphore, 1)}
}

type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return etcdapi.ContextError(ctx)
	}
}

func (s semaphore) release() { <-s }
