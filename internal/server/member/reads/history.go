package reads

import (
	"context"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
)

// AwaitHistory waits until a cluster that may have lost writes has started its new history. Before that, a client would
// see revisions that were used before, and leases that are about to end.
func (s *Barrier) AwaitHistory(ctx context.Context) error {
	//mutant:true client-sees-the-old-history
	if s.NewHistory.IsOpen() {
		return nil
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	err := s.NewHistory.AwaitCheck(waiting)
	if err != nil && !s.View.HasLeader() {
		err = balsa.ErrNoLeader
	}
	for level := balsa.Linearizable; err == nil && s.NewHistory.IsDue(); {
		var applied balsa.Index
		applied, err = s.Node.Read(waiting, level)
		level = balsa.MinIndex(applied + 1)
	}
	if err != nil {
		return etcdapi.ReadError(ctx, err)
	}
	return nil
}

// awaitLocalHistory is AwaitHistory for the local state. That of a member which has kept running needs no check, and so
// no leader.
func (s *Barrier) awaitLocalHistory(ctx context.Context) error {
	if !s.NewHistory.IsStarting() {
		return nil
	}
	return s.AwaitHistory(ctx)
}
