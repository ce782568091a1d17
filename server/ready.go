package server

import (
	"context"
	"errors"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// requireLeader fails at once if the client wants a leader and this member knows of none.
func (s *member) requireLeader(ctx context.Context) error {
	if wantsLeader(ctx) && !s.view.hasLeader() {
		return rpctypes.ErrGRPCNoLeader
	}
	return nil
}

// ready waits until this member may answer a read. A serializable read waits only after a start: see
// awaitCaughtUp. Any other waits until this member has all that was written before the read.
func (s *member) ready(ctx context.Context, serializable bool) error {
	if err := s.requireLeader(ctx); err != nil {
		return err
	}
	if serializable {
		return s.awaitCaughtUp(ctx)
	}
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	if _, err := s.node.Read(waiting, balsa.Linearizable); err != nil {
		s.metrics.ReadFailed(err)
		return etcdapi.ReadError(ctx, err)
	}
	agreed(ctx)
	return nil
}

// agreed notes that a read needs no other member any more: see waitedFor.
func agreed(ctx context.Context) {
	if c, ok := ctx.(*callContext); ok {
		c.agreed = time.Since(c.began)
	}
}

// A member that has just started may have less than it served before, until it has caught up with the cluster
// once. Answers from its own state wait for that.

// lastWait: if a client has less time than this left, another member could not answer it in time, either.
const lastWait = 2 * time.Second

// statusWait is how long after its start a member's status waits for it to catch up. The balsa commands wait
// longer than that for an answer, so they still hear of a member that finds no leader.
const statusWait = 4 * time.Second

// awaitStart waits, for statusWait after the start, until this member has all that it ever served. Clients take
// the revision in its status for the newest one, and would see it go back.
func (s *member) awaitStart(ctx context.Context) error {
	left := time.Until(s.metrics.Start.Add(statusWait))
	if left <= 0 || s.node.Behind() == nil {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, left)
	defer cancel()
	_, _ = s.node.Read(waiting, balsa.Monotonic) // if this fails, the status gives the reason
	if ctx.Err() != nil {
		return etcdapi.ContextError(ctx)
	}
	return nil
}

// awaitCaughtUp waits until this member has all that it ever served. If that takes too long, the error gives the
// reason before the client's time ends. Otherwise the client's user would read only "context deadline exceeded".
func (s *member) awaitCaughtUp(ctx context.Context) error {
	if s.node.Behind() == nil {
		return nil
	}
	patience, code := s.patience(ctx)
	waiting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := s.node.Read(waiting, balsa.Monotonic)
	if err != nil && (ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded)) {
		return etcdapi.ReadError(ctx, err)
	}
	if why := s.node.Behind(); err != nil && why != nil { // otherwise it has caught up at the last moment
		return status.Error(code, why.Error())
	}
	return nil
}

// patience is how long a client waits for this member to catch up, and the code of the error after that. Clients
// of etcd repeat a read upon Unavailable, each time at the next endpoint. So they get that code while half of
// their time is left. When little is left, they get a code that makes them show the error.
func (s *member) patience(ctx context.Context) (time.Duration, codes.Code) {
	left := s.timeout
	if end, ok := ctx.Deadline(); ok {
		left = min(left, time.Until(end))
	}
	if left < lastWait {
		return left * 3 / 4, codes.FailedPrecondition
	}
	return left / 2, codes.Unavailable
}
