package etcdapi

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// ProposeError returns the client's error for a failed Propose. ctx is the client's own context, without the server's
// request timeout.
//
// A write with an unknown outcome gets "request timed out". Every other error promises that the write had no effect,
// and clients retry because of that promise. So the unknown outcome must be the first case.
func ProposeError(ctx context.Context, err error) error {
	switch {
	case errors.Is(err, balsa.ErrUnknownOutcome):
		return UnknownOutcome(ctx)
	case errors.Is(err, balsa.ErrTooLarge):
		return rpctypes.ErrGRPCRequestTooLarge
	case errors.Is(err, balsa.ErrOverloaded):
		return rpctypes.ErrGRPCRequestTooManyRequests
	}
	return ReadError(ctx, err)
}

// UnknownOutcome is the only error that does not promise that a write had no effect.
func UnknownOutcome(ctx context.Context) error {
	return cmp.Or(ContextError(ctx), rpctypes.ErrGRPCTimeout)
}

// ReadError returns the client's error for a failed read, or for a write that definitely had no effect.
func ReadError(ctx context.Context, err error) error {
	if ended := ContextError(ctx); ended != nil {
		return ended
	}
	switch {
	case errors.Is(err, balsa.ErrNoLeader):
		return rpctypes.ErrGRPCNoLeader
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, context.Canceled):
		return rpctypes.ErrGRPCTimeout
	case errors.Is(err, balsa.ErrClosed), errors.Is(err, balsa.ErrFailed):
		return rpctypes.ErrGRPCStopped
	case errors.Is(err, balsa.ErrOverloaded):
		return rpctypes.ErrGRPCRequestTooManyRequests
	case errors.Is(err, balsa.ErrNotCommitted):
		return rpctypes.ErrGRPCLeaderChanged
	}
	return status.Error(codes.Unknown, err.Error())
}

// ErrNotEnoughStarted has etcd's text, and the gRPC code that etcd omits.
var ErrNotEnoughStarted = rpctypes.ErrGRPCMemberNotEnoughStarted

// ChangeError returns the client's error for a membership change that failed or may have failed.
func ChangeError(ctx context.Context, err error) error {
	var rejected *balsa.ChangeError
	if !errors.As(err, &rejected) {
		return ProposeError(ctx, err)
	}
	switch rejected.Reason {
	case balsa.ChangeUnreachable:
		return rpctypes.ErrGRPCUnhealthy
	case balsa.ChangeNotReady:
		return rpctypes.ErrGRPCLearnerNotReady
	}
	return status.Error(codes.FailedPrecondition, "balsa: "+rejected.Detail)
}

// TransferError returns the client's error for a failed leadership transfer. Its code makes clients not retry, because
// only the leader can serve the call.
func TransferError(ctx context.Context, err error) error {
	if ended := ContextError(ctx); ended != nil {
		return ended
	}
	if errors.Is(err, balsa.ErrClosed) || errors.Is(err, balsa.ErrFailed) {
		return rpctypes.ErrGRPCStopped
	}
	return status.Error(codes.Aborted, "etcdserver: request timed out, leader transfer took too long: "+err.Error())
}

// ContextError returns the error for a request that the client canceled or whose deadline passed, or else nil.
func ContextError(ctx context.Context) error {
	switch ctx.Err() {
	case nil:
		return nil
	case context.Canceled:
		return rpctypes.ErrGRPCCanceled
	}
	return rpctypes.ErrGRPCDeadlineExceeded
}

// storeErrors maps the store's errors to etcd's.
var storeErrors = []struct{ store, client error }{
	{kv.ErrEmptyKey, rpctypes.ErrGRPCEmptyKey},
	{kv.ErrKeyNotFound, rpctypes.ErrGRPCKeyNotFound},
	{kv.ErrValueProvided, rpctypes.ErrGRPCValueProvided},
	{kv.ErrLeaseProvided, rpctypes.ErrGRPCLeaseProvided},
	{kv.ErrTooManyOps, rpctypes.ErrGRPCTooManyOps},
	{kv.ErrDuplicateKey, rpctypes.ErrGRPCDuplicateKey},
	{kv.ErrInvalidSortOption, rpctypes.ErrGRPCInvalidSortOption},
	{kv.ErrCompacted, rpctypes.ErrGRPCCompacted},
	{kv.ErrFutureRevision, rpctypes.ErrGRPCFutureRev},
	{kv.ErrLeaseNotFound, rpctypes.ErrGRPCLeaseNotFound},
	{kv.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{kv.ErrLeaseTTLTooLarge, rpctypes.ErrGRPCLeaseTTLTooLarge},
	{kv.ErrNoSpace, rpctypes.ErrGRPCNoSpace},
	{kv.ErrCorrupt, rpctypes.ErrGRPCCorrupt},
	{kv.ErrHistoryDue, status.Error(codes.Unavailable, "balsa: the restored cluster is still starting: try again")},
	{kv.ErrInvalidAlarm, status.Error(codes.InvalidArgument,
		"balsa: unknown alarm type: use NOSPACE or CORRUPT")},
	{kv.ErrTooManyAlarms, status.Error(codes.ResourceExhausted,
		"balsa: the limit of 1000 alarms is reached: disarm some")},
	{kv.ErrInvalidCompare, status.Error(codes.InvalidArgument, "etcdserver: invalid comparison in txn request")},
}

// StoreError returns the client's error for a request that the store rejected.
func StoreError(err error) error {
	for _, e := range storeErrors {
		if errors.Is(err, e.store) {
			return e.client
		}
	}
	if client := authError(err); client != nil {
		return client
	}
	return status.Error(codes.Internal, err.Error())
}

// ClientError converts a read error for the client. A memory budget error passes through, for Budget.ClientError.
func ClientError(err error) error {
	if _, isStatus := status.FromError(err); isStatus || IsShortOfMemory(err) {
		return err
	}
	switch err {
	case context.Canceled, budget.ErrClosed:
		return rpctypes.ErrGRPCCanceled
	case context.DeadlineExceeded:
		return rpctypes.ErrGRPCDeadlineExceeded
	}
	return StoreError(err)
}

var ErrPasswordForNone = status.Error(codes.Unknown, // as in etcd
	"auth: authentication failed, password was given for no password user")

// CodeOf returns the gRPC code that the client gets for err.
func CodeOf(err error) codes.Code {
	if s, ok := status.FromError(err); ok {
		return s.Code()
	}
	return status.FromContextError(err).Code()
}

// IsShortOfMemory reports whether err means that a charge exceeded the memory budget.
func IsShortOfMemory(err error) bool {
	_, short := errors.AsType[*budget.Error](err)
	return short
}

// IsDropped reports whether err means that the command was applied but its response was dropped.
func IsDropped(err error) bool {
	return IsShortOfMemory(err) || err == budget.ErrClosed || err == fair.ErrScanLimit
}

// MemoryLimitError returns the client's error for a call that this member's memory limit has rejected. Other members
// recognize it in a canceled watch by etcdapi.ErrMemoryLimit, so the formatted text follows that one.
func MemoryLimitError(format string, args ...any) error {
	text := ErrMemoryLimit.Error() + fmt.Sprintf(format, args...)
	return &memoryLimitError{status.New(codes.ResourceExhausted, text)}
}

type memoryLimitError struct{ status *status.Status }

func (e *memoryLimitError) Error() string              { return e.status.Err().Error() }
func (e *memoryLimitError) GRPCStatus() *status.Status { return e.status }

// IsMemoryError reports whether a call failed because of this member's memory limit, which etcd does not have. It never
// matches a proxy's error: forward.Classify replaces that.
func IsMemoryError(err error) bool {
	return IsShortOfMemory(err) || errors.As(err, new(*memoryLimitError))
}

// ErrWatchReauth ends a stream whose login was revoked, which affects all its watchers. Canceling them one by one would
// be worse: python-etcd3 ignores that, and on this code other clients resume them with a new token.
var ErrWatchReauth = status.Error(codes.Unavailable,
	"balsa: the user or password changed, or authentication was enabled: watch again")
