package writes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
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

var errRehearsal = status.Error(codes.FailedPrecondition, "balsa: this cluster only rehearses a takeover, and "+
	"accepts no writes: use the endpoints of the production cluster")

// Propose replicates a command and returns the store's response. It returns errors for the client.
func (s *Proposer) Propose(ctx context.Context, request proto.Message, command kv.Command) (*kv.Response, error) {
	//mutant:false rehearsal-accepts-writes
	if s.IsRehearsal {
		return nil, errRehearsal
	}
	shared := callctx.TakeSharedWrite(ctx, request)
	//mutant:false forwarded-write-proposed-twice
	if shared.Result != nil {
		return s.responseOf(ctx, shared.Result)
	}
	command.Caller = s.Access.CallerOf(ctx, request)
	if err := command.Check(s.TxnLimits()); err != nil {
		return nil, etcdapi.StoreError(err)
	}
	size := proto.Size(request)
	if size > s.MaxRequestBytes {
		reason := fmt.Sprintf(etcdapi.TooLarge, strconv.Itoa(size), strconv.Itoa(s.MaxRequestBytes))
		etcdapi.SetReason(ctx, s.Store, reason)
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	done, err := s.admit(ctx, kv.Op{Put: command.Put, DeleteRange: command.DeleteRange, Txn: command.Txn})
	if err != nil {
		return nil, err
	}
	defer done()
	if err := s.Reads.RequireLeader(ctx); err != nil {
		return nil, err
	}
	if err := s.Reads.AwaitHistory(ctx); err != nil {
		return nil, err
	}
	if err := s.Quota.Check(ctx, command); err != nil {
		return nil, err
	}
	if err := s.checkLeaseSize(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	if err := s.checkLongKeys(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	if err := s.checkShares(ctx, &command, size); err != nil {
		return nil, err
	}
	proposed, err := s.Levels.Check(ctx, command)
	if err != nil {
		return nil, err
	}
	defer proposed()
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

// admit rejects a write that this member has no memory or time for, before it has any effect. The caller calls done at
// the end.
func (s *Proposer) admit(ctx context.Context, op kv.Op) (done func(), err error) {
	if err := s.checkRescans(ctx, op.Txn); err != nil {
		return nil, err
	}
	if err := s.chargeTombstones(ctx, op); err != nil {
		return nil, err
	}
	return s.reserveResponse(ctx, op)
}

// responseWaitMax bounds reserveResponse for a call without a deadline: the memory may not be held by writes at all.
const responseWaitMax = time.Minute

// reserveResponse waits for as long as other writes are applied, because those release their responses.
func (s *Proposer) reserveResponse(ctx context.Context, op kv.Op) (done func(), err error) {
	for waited := budget.Wait; ; waited += budget.Wait {
		before := s.window.completed.Load()
		done, err = s.Responses.Reserve(ctx, op)
		isMoving := budget.Temporary(err) && s.window.completed.Load() != before
		if !isMoving || ctx.Err() != nil || waited >= responseWaitMax {
			return done, err
		}
	}
}

func (s *Proposer) TxnLimits() kv.Limits { return kv.Limits{TxnOpsMax: s.MaxTxnOps} }

// proposeInTurn proposes a command of a request with the given size, once it fits into the window.
func (s *Proposer) proposeInTurn(
	ctx context.Context, c kv.Command, size int, tag *proposaltag.Tag,
) (result node.Result[kv.Response], err error) {
	account := budget.Of(ctx)
	cost := costOf(account, &c, int64(size))
	admitted, err := s.window.enter(ctx, account, int64(size), cost.bytes)
	if err == errQueueFull {
		s.Budget.CountRefusal(admit.RejectedWrite, fair.Proposals, account.Client())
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
		s.Budget.CountRefusal(admit.RejectedWrite, fair.Proposals, account.Client())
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
