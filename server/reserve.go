package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/kv"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// The store charges a response to the call's account while it builds it. That alone keeps the member within its limit.
// But a charge cannot wait, and a write has had its effect by then. So the store measures first, in a dry run, and the
// call reserves what that finds.

// smallResponseBytes is up to which size a response needs no reservation.
const smallResponseBytes = 4 << 10

// reserve reserves the memory for the response to an operation and for its encoding, and takes the client's share of
// unread responses. It waits briefly for both. The caller calls done at the end.
func (s *member) reserve(ctx context.Context, op kv.Op) (done func(), err error) {
	built, encoded := s.store.Measure(ctx, op, max(s.budget.Room(), pageBytes))
	return s.reserveResponse(ctx, built, encoded)
}

// reserveResponse is reserve for a response whose sizes are known.
func (s *member) reserveResponse(ctx context.Context, built, encoded int64) (done func(), err error) {
	if built+encoded <= smallResponseBytes {
		return nothingHeld, nil
	}
	done = nothingHeld
	if encoded > pageBytes {
		encoded *= encodedCopies(ctx)
		if built+encoded <= s.budget.Room() { // otherwise waiting for the client would only delay the rejection
			client := s.clients.reader(ctx)
			if err := s.awaitRead(ctx, client, encoded); err != nil {
				return nil, err
			}
			done = func() { client.held[ofAnswers].Add(-encoded) }
		}
	}
	if err := memory.Of(ctx).Reserve(ctx, built+encoded); err != nil {
		done()
		return nil, clientError(err)
	}
	return done, nil
}

// rangeWhole reads a range that cannot be read in pages. The caller calls done when it has made its response.
func (s *kvService) rangeWhole(ctx context.Context, r kv.RangeRequest) (got kv.RangeResponse, done func(), err error) {
	if len(r.RangeEnd) == 0 || r.CountOnly { // one key nearly always fits, and a dry run would look it up twice
		if got, err = s.store.RangeContext(ctx, r); !shortOfMemory(err) {
			return got, nothingHeld, clientError(err)
		}
	}
	measured := r // a copy, so that r stays on the stack
	if done, err = s.reserve(ctx, kv.Op{Range: &measured}); err != nil {
		return kv.RangeResponse{}, nil, err
	}
	if got, err = s.store.RangeContext(ctx, r); err != nil {
		done()
		return kv.RangeResponse{}, nil, clientError(err)
	}
	return got, done, nil
}

// shortOfMemory reports whether err is that of a charge that did not fit.
func shortOfMemory(err error) bool {
	_, short := errors.AsType[*memory.Error](err)
	return short
}

// dropped reports whether the error of a response says that the command was applied, and its response dropped.
func dropped(err error) bool { return shortOfMemory(err) || err == memory.ErrClosed }

// responseDropped is the client's error for a write whose response has outgrown its reservation. Any error but a
// timeout would promise that the write had no effect.
func (s *member) responseDropped(ctx context.Context, cause error) error {
	if shortOfMemory(cause) {
		s.budget.refused[refusedAnswer].Add(1)
		s.tellReason(ctx, fmt.Sprintf("the write was applied, but its response exceeded the memory limit: %v", cause))
		s.drops.Log(s.config.Logger.Warn, "dropped the response to an applied write", "error", cause,
			"advice", "return fewer keys from writes, or raise --memory")
	}
	return rpctypes.ErrGRPCTimeout
}
