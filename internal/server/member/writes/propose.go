package writes

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Propose replicates a command and returns the store's response. It returns errors for the client.
func (s *Proposer) Propose(ctx context.Context, request proto.Message, command kv.Command) (*kv.Response, error) {
	shared := callctx.TakeSharedWrite(ctx, request)
	//mutant:false forwarded-write-proposed-twice
	if shared.Result != nil {
		return s.responseOf(ctx, shared.Result)
	}
	command.Caller = s.Access.CallerOf(ctx, request)
	size := proto.Size(request)
	var held reservations
	defer held.release()
	if err := s.check(ctx, &command, size, &held); err != nil {
		return nil, err
	}
	s.Metrics.Pending.Add(1)
	result, err := s.proposeInTurn(ctx, command, size, shared.Tag)
	s.Metrics.Pending.Add(-1)
	if err != nil {
		s.Metrics.Failed.Add(1)
		return nil, etcdapi.ProposeError(ctx, err)
	}
	return s.responseOf(ctx, &result.Value)
}

// responseOf returns the client's error for an applied command that has no response.
func (s *Proposer) responseOf(ctx context.Context, r *kv.Response) (*kv.Response, error) {
	if r.Err == fair.ErrScanLimit {
		etcdapi.SetReason(ctx, s.Store, "the write was applied, but its reads exceeded the scan limit: use fewer or "+
			"narrower ranges")
	}
	if etcdapi.IsDropped(r.Err) {
		return nil, s.Responses.Dropped(ctx, r.Err)
	}
	if r.Err != nil {
		return nil, etcdapi.StoreError(r.Err)
	}
	return r, nil
}

// proposeInTurn proposes a command of a request with the given size, once it fits into the window.
func (s *Proposer) proposeInTurn(
	ctx context.Context, c kv.Command, size int, tag *proposaltag.Tag,
) (result node.Result[kv.Response], err error) {
	account := budget.Of(ctx)
	cost := costOf(account, &c, int64(size))
	admitted, err := s.window.enter(ctx, account, int64(size), cost.bytes)
	if err == errQueueFull {
		s.Budget.CountRejection(admit.RejectedWrite, fair.Proposals, account.Client())
		return result, balsa.ErrOverloaded
	}
	if err != nil {
		s.rejectBacklogIfStopped(admitted)
		return result, err
	}
	waiting, cancel := callctx.Deadline(ctx, admitted.timeout)
	defer cancel()
	result, err = s.proposeWhenAccepted(waiting, c, tag)
	if errors.Is(err, balsa.ErrOverloaded) {
		s.Budget.CountRejection(admit.RejectedWrite, fair.Proposals, account.Client())
	}
	if err != nil {
		s.window.abandon(admitted)
		s.rejectBacklogIfStopped(admitted)
		return result, err
	}
	s.window.leave(admitted)
	cost.learn()
	return result, nil
}

// rejectBacklogIfStopped is called for a failed write. If no write was applied for the request timeout, those that wait
// for memory time out with it, so that their clients can try another member.
func (s *Proposer) rejectBacklogIfStopped(a admission) {
	if s.window.timeLeft(a.since) <= 0 {
		s.Budget.RejectBacklog(rpctypes.ErrGRPCTimeout)
	}
}

// These are the first and the longest pause of proposeWhenAccepted.
const overloadPause, overloadPauseMax = 5 * time.Millisecond, 200 * time.Millisecond

// proposeWhenAccepted repeats a proposal while this member or the leader has too many pending ones. The window does not
// prevent that: each client may exceed it by one write, and each member has its own.
func (s *Proposer) proposeWhenAccepted(
	ctx context.Context, c kv.Command, tag *proposaltag.Tag,
) (node.Result[kv.Response], error) {
	for pause := overloadPause; ; pause = min(2*pause, overloadPauseMax) {
		result, err := s.proposeForCaller(ctx, c, tag)
		// After any other error, the command may be in the log, and would be applied twice.
		isRejected := errors.Is(err, balsa.ErrOverloaded) && errors.Is(err, balsa.ErrNotCommitted)
		if !isRejected || !wakeup.Sleep(ctx, pause) {
			return result, err
		}
	}
}

// proposeForCaller proposes a command on behalf of the call's client. If this member did not know at the start of the
// call that authentication is on, the command is rejected as anonymous, and is proposed again with the user.
func (s *Proposer) proposeForCaller(
	ctx context.Context, c kv.Command, tag *proposaltag.Tag,
) (node.Result[kv.Response], error) {
	result, err := s.Node.ProposeTagged(ctx, c, tag)
	if c.Caller != nil || err != nil || result.Value.Err != auth.ErrUserEmpty {
		return result, err
	}
	who := s.Access.Identify(ctx, s.Store.Auth())
	if who.Err != nil {
		result.Value.Err = who.Err
	}
	if who.Caller.User == "" {
		return result, nil
	}
	c.Caller, audit.NoteOf(ctx).User = &who.Caller, who.Caller.User
	return s.Node.Propose(ctx, c)
}

// AwaitShared calls send, which has a proxy propose a write with the tag and must not block. It returns the result once
// this member has applied the write, or nil if it cannot tell.
func (s *Proposer) AwaitShared(ctx context.Context, tag *proposaltag.Tag, send func()) *kv.Response {
	send = sync.OnceFunc(send)
	defer send() // the node may fail before it delegates
	result, err := s.Node.Await(ctx, tag, send)
	isProposedAgain := result.Value.Err == auth.ErrUserEmpty // see proposeForCaller
	if err != nil || ctx.Err() != nil || isProposedAgain || etcdapi.IsDropped(result.Value.Err) {
		return nil
	}
	return &result.Value
}
