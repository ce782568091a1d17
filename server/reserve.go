package server

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/clientlimit"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/gateway"
	"github.com/balsa-raft/balsa/server/internal/membudget"
	"github.com/balsa-raft/balsa/server/internal/ranges"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// reserve reserves the memory for the response to an operation and for its encoding, and takes the client's share of
// unread responses. It waits briefly for both. The caller calls done at the end.
func (s *member) reserve(ctx context.Context, op kv.Op) (done func(), err error) {
	built, encoded := s.store.Measure(ctx, op, max(s.budget.Room(), ranges.PageBytes))
	return s.reserveResponse(ctx, built, encoded)
}

// reserveResponse is reserve for a response whose sizes are known.
func (s *member) reserveResponse(ctx context.Context, built, encoded int64) (done func(), err error) {
	if built+encoded <= ranges.SmallResponseBytes {
		return nothingHeld, nil
	}
	done = nothingHeld
	if encoded > ranges.PageBytes {
		encoded *= gateway.EncodedCopies(ctx)
		if built+encoded <= s.budget.Room() { // otherwise waiting for the client would only delay the rejection
			client := s.clients.ResponseOwner(ctx)
			if err := s.awaitRead(ctx, client, encoded); err != nil {
				return nil, err
			}
			done = func() { client.Held[clientlimit.ResponseBytes].Add(-encoded) }
		}
	}
	if err := memory.Of(ctx).Reserve(ctx, built+encoded); err != nil {
		done()
		return nil, etcdapi.ClientError(err)
	}
	return done, nil
}

// rangeWhole reads a range that cannot be read in pages. The caller calls done when it has made its response.
func (s *kvService) rangeWhole(ctx context.Context, r kv.RangeRequest) (got kv.RangeResponse, done func(), err error) {
	if len(r.RangeEnd) == 0 || r.CountOnly { // one key nearly always fits, and a dry run would look it up twice
		if got, err = s.store.RangeContext(ctx, r); !etcdapi.IsShortOfMemory(err) {
			return got, nothingHeld, etcdapi.ClientError(err)
		}
	}
	measured := r // a copy, so that r stays on the stack
	if done, err = s.reserve(ctx, kv.Op{Range: &measured}); err != nil {
		return kv.RangeResponse{}, nil, err
	}
	if got, err = s.store.RangeContext(ctx, r); err != nil {
		done()
		return kv.RangeResponse{}, nil, etcdapi.ClientError(err)
	}
	return got, done, nil
}

// responseDropped is the client's error for a write whose response has outgrown its reservation. Any error but a
// timeout would promise that the write had no effect.
func (s *member) responseDropped(ctx context.Context, cause error) error {
	if etcdapi.IsShortOfMemory(cause) {
		s.budget.Rejected[membudget.RejectedResponse].Add(1)
		s.tellReason(ctx, fmt.Sprintf("the write was applied, but its response exceeded the memory limit: %v", cause))
		s.drops.Log(s.config.Logger.Warn, "dropped the response to an applied write", "error", cause,
			"advice", "return fewer keys from writes, or raise --memory")
	}
	return rpctypes.ErrGRPCTimeout
}
