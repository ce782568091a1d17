package admit

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/ratelog"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/ranges"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Measurer is the store, which predicts the size of a response.
type Measurer interface {
	Measure(ctx context.Context, op kv.Op, bytesMax int64) (built, encoded int64)
	Members() []kv.MemberAttributes
}

// Reserver charges responses to the memory budget, and to their client's limit. It is safe for concurrent use.
type Reserver struct {
	Budget  *Budget
	Clients *Tracker
	Store   Measurer
	Logger  *slog.Logger

	dropLog ratelog.Limiter // rate-limits the log of dropped responses
}

// The store charges a response to the call's account while it builds it. That alone keeps the member within its limit.
// But such a charge cannot wait, and by then a write has taken effect. So the store first measures the response in a
// dry run, and the call reserves that amount.

// responseBytesMax is protobuf's limit, less a header. No client can receive more, so such a call is rejected.
const responseBytesMax = math.MaxInt32 - 1<<10

var errUnsendable = status.Error(codes.ResourceExhausted, "balsa: the response would exceed the limit of 2 GiB for a "+
	"message, whatever --memory is: ask for fewer keys at a time (a limit, fewer operations, or RangeStream)")

// Reserve reserves the memory for the response to an operation and for its encoding, and takes the client's share of
// unread responses. It waits briefly for both. The caller calls done at the end.
func (s *Reserver) Reserve(ctx context.Context, op kv.Op) (done func(), err error) {
	built, encoded := s.Store.Measure(ctx, op, max(s.Budget.Capacity(), ranges.PageBytes))
	return s.ReserveBytes(ctx, built, encoded)
}

// ReserveBytes is Reserve for a response whose sizes are known.
func (s *Reserver) ReserveBytes(ctx context.Context, built, encoded int64) (done func(), err error) {
	if built+encoded <= ranges.SmallResponseBytes {
		return NothingHeld, nil
	}
	if encoded > responseBytesMax {
		return nil, s.rejectUnsendable(ctx)
	}
	// The buffer is larger than the response. Without the difference, an applied write could lose its response.
	buffer := grpcmem.EncodedBytes(encoded)
	if encoded <= ranges.PageBytes {
		return NothingHeld, etcdapi.ClientError(budget.Of(ctx).Reserve(ctx, built+buffer))
	}
	encoded *= encodedCopies(ctx)
	return s.reserveLarge(ctx, built+max(buffer, encoded), encoded)
}

// ReserveList is Reserve for a list with a known layout, of which the call has already charged some bytes.
func (s *Reserver) ReserveList(ctx context.Context, charged int64, list grpcmem.Layout) (done func(), err error) {
	if list.Used > responseBytesMax {
		return nil, s.rejectUnsendable(ctx)
	}
	total := list.Bytes
	copies := total * encodedCopies(ctx)
	if total <= ranges.PageBytes {
		return NothingHeld, etcdapi.ClientError(budget.Of(ctx).Reserve(ctx, copies-charged))
	}
	return s.reserveLarge(ctx, copies-charged, copies)
}

func (s *Reserver) rejectUnsendable(ctx context.Context) error {
	s.Budget.CountRejection(RejectedResponse, fair.MemoryOfOneCall, budget.Of(ctx).Client())
	return errUnsendable
}

// reserveLarge reserves bytes in the call's account, and takes unread bytes of its client's share.
func (s *Reserver) reserveLarge(ctx context.Context, bytes, unread int64) (done func(), err error) {
	done = NothingHeld
	mayFit := max(bytes, unread) <= s.Budget.Capacity() // otherwise waiting would only delay the rejection
	if mayFit && s.UnreadBytesMax() >= 0 {
		grpcmem.Of(ctx).Release() // a read that also runs at a proxy gets only one response
		client := s.Clients.ResponseOwner(ctx)
		if err := s.acquireResponseBytes(ctx, client, unread); err != nil {
			return nil, err
		}
		done = sync.OnceFunc(func() { client.Held[ResponseBytes].Add(-unread) })
		grpcmem.Of(ctx).SetRelease(done)
	}
	if err := budget.Of(ctx).Reserve(ctx, bytes); err != nil {
		done()
		return nil, etcdapi.ClientError(err)
	}
	return done, nil
}

// Dropped is the client's error for a write whose response has outgrown its reservation. Any error but a
// timeout would promise that the write had no effect.
func (s *Reserver) Dropped(ctx context.Context, cause error) error {
	if etcdapi.IsShortOfMemory(cause) {
		s.Budget.CountShortOfMemory(RejectedResponse, cause)
		reason := fmt.Sprintf("the write was applied, but its response exceeded the memory limit: %v", cause)
		etcdapi.SetReason(ctx, s.Store, reason)
		s.dropLog.Log(s.Logger.Warn, "dropped the response to an applied write", "error", cause,
			"advice", "return fewer keys from writes, or raise --memory")
	}
	return rpctypes.ErrGRPCTimeout
}

func NothingHeld() {}

// UnreadBytesMax returns --max-client-answer-bytes, or a negative number if there is no such limit.
func (s *Reserver) UnreadBytesMax() int64 {
	return cmp.Or(s.Clients.Limits[ResponseBytes], -1)
}

// acquireResponseBytes charges a response to a client. It waits briefly for the client to read other responses. A
// response of any size is allowed if it is the only one.
func (s *Reserver) acquireResponseBytes(ctx context.Context, c *Client, bytes int64) error {
	started := time.Now()
	for {
		held, limit := c.Held[ResponseBytes].Load(), s.UnreadBytesMax()
		if held == 0 || limit < 0 || held+bytes <= limit {
			if c.Held[ResponseBytes].CompareAndSwap(held, held+bytes) {
				return nil
			}
			continue
		}
		if time.Since(started) >= budget.Wait {
			return s.Clients.Reject(c.Name, ResponseBytes, limit)
		}
		if !wakeup.Sleep(ctx, budget.Retry) {
			return etcdapi.ContextError(ctx)
		}
	}
}
