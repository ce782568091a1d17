package reads

import (
	"context"
	"errors"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
)

// RequireLeader fails immediately if the client requires a leader and this member has none.
func (s *Barrier) RequireLeader(ctx context.Context) error {
	if callctx.WantsLeader(ctx) && !s.View.HasLeader() && !s.IsInTransfer() {
		return rpctypes.ErrGRPCNoLeader
	}
	return nil
}

// IsInTransfer reports whether this member has just lost its leader to a transfer. A client that opens a stream at
// that moment would give up its watches and leases on "no leader".
func (s *Barrier) IsInTransfer() bool {
	last := s.View.LastLeader()
	lostAt, term := last.LostAt(), s.View.Term.Load()
	isRecent := lostAt == nil || time.Since(*lostAt) < s.ElectionTimeout
	isDemotedLeader := uint64(last.ID()) == s.View.SelfID && s.View.Learner() // its successor asks it for no vote
	return isRecent && term > 0 && (s.Metrics.Transferred(term) || isDemotedLeader)
}

// AwaitReadable waits until this member may serve a read. A serializable read waits only in rare cases: see
// AwaitMonotonic. A linearizable read waits until all earlier writes are applied here.
func (s *Barrier) AwaitReadable(ctx context.Context, serializable bool) error {
	if err := s.RequireLeader(ctx); err != nil {
		return err
	}
	if serializable {
		return s.AwaitMonotonic(ctx)
	}
	waiting, cancel := callctx.Deadline(ctx, s.Timeout)
	defer cancel()
	if _, err := s.Node.Read(waiting, balsa.Linearizable); err != nil {
		if !grpcmem.Of(ctx).IsTakenOver() {
			s.Metrics.ReadFailed(err)
		}
		return etcdapi.ReadError(ctx, err)
	}
	recordReadIndex(ctx)
	return s.AwaitHistory(ctx)
}

// recordReadIndex records for the slow request log that a read no longer depends on other members.
func recordReadIndex(ctx context.Context) {
	if c, ok := ctx.(*callctx.Unary); ok {
		c.ReadIndexTook = time.Since(c.Began)
	}
}

// AwaitMonotonic waits until the local state is as new as anything that the member which the client has called has
// served: before a restart, by itself, or through a proxy.
func (s *Barrier) AwaitMonotonic(ctx context.Context) error {
	if !s.mayBeBehindCaller(ctx) {
		return s.awaitServedState(ctx)
	}
	timeout, code := s.catchUpTimeout(ctx)
	err := s.catchUp(ctx, timeout)
	if err == nil {
		return s.AwaitCaughtUp(ctx)
	}
	if ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded) {
		return etcdapi.ReadError(ctx, err)
	}
	return status.Error(code, "balsa: this member has forwarded requests, and failed to confirm that the read is as "+
		"new as their responses: use another member")
}

// IsMonotonic reports whether the local state is as new as anything that this member has served.
func (s *Barrier) IsMonotonic() bool {
	isCaughtUp := s.HasServedState || s.Node.CheckCaughtUp() == nil
	return isCaughtUp && !s.IsBehindClients() && !s.NewHistory.HasEvidence()
}

// awaitServedState waits until this member has the state that it served before its restart. Even if it has that, it
// first waits for a moment: with a leader, it is about to have newer state.
func (s *Barrier) awaitServedState(ctx context.Context) error {
	if !s.HasServedState || s.NewHistory.HasEvidence() {
		return s.AwaitCaughtUp(ctx)
	}
	timeout, _ := s.catchUpTimeout(ctx)
	timeout = min(timeout, time.Until(s.Metrics.Start.Add(s.ElectionTimeout)))
	if timeout > 0 {
		waiting, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		_, _ = s.Node.Read(waiting, balsa.Monotonic)
	}
	if s.NewHistory.IsStarting() && s.Node.CheckCaughtUp() == nil { // its leader may be starting a new history
		return s.AwaitHistory(ctx)
	}
	return nil
}

// catchUp waits for the responses that this member has passed on. A proxy cannot know what the origin has served, so it
// does a linearizable read.
func (s *Barrier) catchUp(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if rpcinfo.IsForwarded(ctx) {
		return s.ReadLatest(ctx)
	}
	return s.awaitRelayed(ctx)
}

// mayBeBehindCaller reports whether forwarding may have shown a call's client newer state than the local one.
func (s *Barrier) mayBeBehindCaller(ctx context.Context) bool {
	if !s.IsBehindClients() {
		return rpcinfo.IsForwarded(ctx)
	}
	method, _ := grpc.Method(ctx)
	return rpcinfo.IsForwardable(method) // the others must work on a member that cannot catch up, to diagnose it
}

// After a restart a member may have less state than it served before, until it has caught up once. Reads of its local
// state wait for that.

// LastWait is the client's remaining time below which a retry at another member would not finish either.
const LastWait = 2 * time.Second

// StatusWait is how long after a restart Status waits for the member to catch up. The CLI's timeout is longer, so it
// still gets the status of a member that finds no leader.
const StatusWait = 4 * time.Second

// AwaitStart waits until this member has caught up to the state that it served before its restart, for at most
// StatusWait after startup. Clients treat the revision in its status as the latest, and would see it go backward.
func (s *Barrier) AwaitStart(ctx context.Context) error {
	if s.mayBeBehindCaller(ctx) && s.View.HasLeader() {
		_ = s.catchUp(ctx, s.ElectionTimeout/2) // Status responds without a quorum too
	}
	remaining := time.Until(s.Metrics.Start.Add(StatusWait))
	if remaining <= 0 || s.Node.CheckCaughtUp() == nil && !s.NewHistory.IsStarting() {
		return nil
	}
	waiting, cancel := context.WithTimeout(ctx, remaining)
	defer cancel()
	_, _ = s.Node.Read(waiting, balsa.Monotonic) // if this fails, the status gives the reason
	_ = s.awaitLocalHistory(waiting)
	if ctx.Err() != nil {
		return etcdapi.ContextError(ctx)
	}
	return nil
}

// AwaitCaughtUp waits until this member has caught up to the state that it served before its restart. If that takes too
// long, it returns the reason before the client's deadline. Otherwise the user would see only "context deadline
// exceeded".
func (s *Barrier) AwaitCaughtUp(ctx context.Context) error {
	if s.Node.CheckCaughtUp() == nil {
		return s.awaitLocalHistory(ctx)
	}
	timeout, code := s.catchUpTimeout(ctx)
	waiting, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, err := s.Node.Read(waiting, balsa.Monotonic)
	if err != nil && (ctx.Err() != nil || !errors.Is(err, context.DeadlineExceeded)) {
		return etcdapi.ReadError(ctx, err)
	}
	if reason := s.Node.CheckCaughtUp(); err != nil && reason != nil { // otherwise it has caught up at the last moment
		return status.Error(code, reason.Error())
	}
	return s.awaitLocalHistory(ctx)
}

// catchUpTimeout returns how long a client waits for this member to catch up, and the error code after that. etcd's
// clients retry a read on Unavailable at the next endpoint, so they get that code while half of their time is left.
// When little is left, they get a code that makes them report the error.
func (s *Barrier) catchUpTimeout(ctx context.Context) (time.Duration, codes.Code) {
	remaining := s.Timeout
	if deadline, ok := ctx.Deadline(); ok {
		remaining = min(remaining, time.Until(deadline))
	}
	if remaining < LastWait {
		return remaining * 3 / 4, codes.FailedPrecondition
	}
	return remaining / 2, codes.Unavailable
}
