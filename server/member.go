package server

import (
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/balsa-raft/balsa/internal/ratelog"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/watch"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"
)

// member is what all services share. It is immutable, and what it points to is safe for concurrent use.
type member struct {
	config  Config
	node    node
	store   store
	view    *view
	metrics *metrics
	watches *watch.Hub
	streams *streams
	peers   peers
	lessor  *lessor
	passer  *passer
	levels  *levels
	quota   *quota
	budget  *budget
	clients *clients
	conns   *connBudget
	turns   *turns
	hashes  hashes
	full    *fullLeases
	drops   *ratelog.Limiter // about responses that were dropped
	// watchMemory is what watches take of the budget.
	watchMemory *watchMemory
	// tokens and passwords prove who a client is.
	tokens    *tokens
	passwords *passwords
	// requests and slow are about calls that have ended.
	requests *recentKeys
	slow     *slowLog
	// timeout is how long a request may wait for the cluster: etcd's 5 s, and twice the election timeout.
	timeout time.Duration
}

// propose replicates a command and returns the store's answer to it. The errors it returns are the client's.
func (s *member) propose(ctx context.Context, request proto.Message, command kv.Command) (*kv.Response, error) {
	command.Caller = callerOf(ctx)
	if err := command.Check(s.limits()); err != nil {
		return nil, storeError(err)
	}
	if size := proto.Size(request); size > s.config.MaxRequestBytes {
		s.tellReason(ctx, fmt.Sprintf(TooLarge, strconv.Itoa(size), strconv.Itoa(s.config.MaxRequestBytes)))
		return nil, rpctypes.ErrGRPCRequestTooLarge
	}
	done, err := s.admit(ctx, kv.Op{Put: command.Put, DeleteRange: command.DeleteRange, Txn: command.Txn})
	if err != nil {
		return nil, err
	}
	defer done()
	if err := s.requireLeader(ctx); err != nil {
		return nil, err
	}
	if err := s.mayWrite(ctx, command); err != nil {
		return nil, err
	}
	if err := s.mayAttach(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	if err := s.mayPutLongKeys(kv.Op{Put: command.Put, Txn: command.Txn}); err != nil {
		return nil, err
	}
	proposed, err := s.mayPropose(ctx, command)
	if err != nil {
		return nil, err
	}
	defer proposed()
	waiting, cancel := s.deadline(ctx)
	defer cancel()
	s.metrics.pending.Add(1)
	result, err := s.proposeForCaller(waiting, command)
	s.metrics.pending.Add(-1)
	if err != nil {
		s.metrics.failed.Add(1)
		return nil, proposeError(ctx, err)
	}
	if dropped(result.Value.Err) {
		return nil, s.responseDropped(ctx, result.Value.Err)
	}
	if result.Value.Err != nil {
		return nil, storeError(result.Value.Err)
	}
	return &result.Value, nil
}

// admit rejects a write that this member has no memory or time for, before it has any effect. The caller calls done at
// the end.
func (s *member) admit(ctx context.Context, op kv.Op) (done func(), err error) {
	if err := s.checkRescans(ctx, op.Txn); err != nil {
		return nil, err
	}
	if err := s.chargeTombstones(ctx, op); err != nil {
		return nil, err
	}
	return s.reserve(ctx, op)
}

func (s *member) limits() kv.Limits { return kv.Limits{TxnOpsMax: s.config.MaxTxnOps} }

// deadline bounds how long a request may wait for the cluster. If the client's own deadline is earlier, it stays
// as it is, which costs nothing.
func (s *member) deadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok && time.Until(end) <= s.timeout {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, s.timeout)
}

func (s *member) leads() bool {
	s.view.refresh()
	return s.view.leader.Load() == s.view.selfID
}
