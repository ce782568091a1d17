package writes

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

var errRehearsal = status.Error(codes.FailedPrecondition, "balsa: this cluster only rehearses a takeover, and "+
	"accepts no writes: use the endpoints of the production cluster")

// check is the list of all checks that a write passes at this member, once rpc.Interceptor has authorized its call and
// charged it to its client. size is that of the request. After an error, nothing is in the log.
//
// Permissions and alarms may change while the write waits, so the store checks them again when it applies it.
func (s *Proposer) check(ctx context.Context, c *kv.Command, size int, held *reservations) (err error) {
	op := kv.Op{Put: c.Put, DeleteRange: c.DeleteRange, Txn: c.Txn}

	// 1. What no retry can change. It comes first so that a client gets the same error in any state of the cluster, and
	// because the later steps assume a valid command of bounded size.
	//mutant:false rehearsal-accepts-writes
	if s.IsRehearsal {
		return errRehearsal
	}
	if err := c.Check(s.TxnLimits()); err != nil {
		return etcdapi.StoreError(err)
	}
	if err := s.checkRequestSize(ctx, size); err != nil {
		return err
	}

	// 2. The time and the memory that the write will take. The scan limit is first, because the others read the keys
	// that it bounds.
	if err := s.checkRescans(ctx, c.Txn); err != nil {
		return err
	}
	if err := s.MemoryLimiter.check(ctx, op); err != nil {
		return err
	}
	if held.response, err = s.reserveResponse(ctx, op); err != nil {
		return err
	}

	// 3. The state of the cluster. Step 2 may wait long for memory, so what was seen before it would be stale. A client
	// that requires a leader must not wait for a new history, which needs one.
	if err := s.Reads.RequireLeader(ctx); err != nil {
		return err
	}
	if err := s.Reads.AwaitHistory(ctx); err != nil {
		return err
	}

	// 4. Space for what the write adds, by the store as it is after those waits. etcd's clients know the quota's error,
	// so it precedes Balsa's own. checkShares charges a lease to its client, so it follows the others.
	if err := s.Quota.Check(ctx, *c); err != nil {
		return err
	}
	if err := s.checkLongKeys(op); err != nil {
		return err
	}
	if err := s.checkShares(ctx, c, size); err != nil {
		return err
	}

	// 5. Whether every member can read the command. It is last, because for a command that raises the feature level it
	// asks all members, and holds a lock until the proposal has ended.
	held.level, err = s.Levels.Check(ctx, *c)
	return err
}

// reservations are what the checks hold for a write until its proposal has ended. Each is nil, or releases it.
type reservations struct{ response, level func() }

func (r *reservations) release() {
	if r.level != nil {
		r.level()
	}
	if r.response != nil {
		r.response()
	}
}

func (s *Proposer) checkRequestSize(ctx context.Context, size int) error {
	if size <= s.MaxRequestBytes {
		return nil
	}
	etcdapi.SetReason(ctx, s.Store, fmt.Sprintf(etcdapi.TooLarge, strconv.Itoa(size), strconv.Itoa(s.MaxRequestBytes)))
	return rpctypes.ErrGRPCRequestTooLarge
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
