package server

import (
	"context"

	"github.com/balsa-raft/balsa/internal/memory"
)

// beginWait is begin for a call that reads and watches by turns, as those of locks and elections do. Its context has an
// account of its own, which queues.Watch empties, while the request stays charged to the call's.
func (s *queues) beginWait(ctx context.Context) (_ context.Context, done func(), err error) {
	account := &memory.Account{}
	account.Open(&s.budget.Budget)
	ctx, end, err := s.begin(memory.With(ctx, account))
	return ctx, func() { end(); account.Close() }, err
}
