package server

import (
	"context"

	"github.com/balsa-raft/balsa/internal/grpcmem"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
)

// This file decides which calls are refused when the memory nears its limit despite the budget. They are refused by
// their header, before the request is read. What members say to each other, health checks, renewals of leases, and all
// that frees memory go on. So do watches: a client would take a refusal for the end of its watch.

// shedding says which calls are refused.
type shedding int32

const (
	shedNothing shedding = iota
	shedReads            // those that can take much memory
	shedWrites           // also those that make the store grow
)

func (s shedding) String() string { return [...]string{"nothing", "reads", "reads and writes"}[s] }

// readsShedPercent and writesShedPercent are how much of the limit is in use when calls are refused. A store that is as
// large as its default quota allows stays below both.
const (
	readsShedPercent  = 88
	writesShedPercent = 94
)

func sheddingAt(live, limit int64) shedding {
	switch {
	case live > limit/100*writesShedPercent:
		return shedWrites
	case live > limit/100*readsShedPercent:
		return shedReads
	}
	return shedNothing
}

// largeReads are the methods that are refused first.
var largeReads = map[string]bool{
	pb.KV_Range_FullMethodName: true, pb.KV_RangeStream_FullMethodName: true,
	pb.Maintenance_Snapshot_FullMethodName: true, pb.Lease_LeaseLeases_FullMethodName: true,
}

var (
	errReadsShed = status.Error(codes.ResourceExhausted, "balsa: this member's memory is nearly full, and it "+
		"takes no reads for now: try again later, ask another member, or raise --memory")
	errWritesShed = status.Error(codes.ResourceExhausted, "balsa: this member's memory is nearly full, and it takes "+
		"nothing that makes the store grow for now: delete keys and compact, or raise --memory")
)

// mayBegin returns the error for a method that is refused for now.
func (b *budget) mayBegin(name string) error {
	refuses := shedding(b.refuses.Load())
	switch {
	case refuses == shedNothing:
	case largeReads[name]:
		b.refused[refusedRead].Add(1)
		return errReadsShed
	case refuses == shedWrites && methods[name] != nil && methods[name].effect == grows:
		b.refused[refusedWrite].Add(1)
		return errWritesShed
	}
	return nil
}

// tapped sees the header of each call before its request is read.
func (s *interceptor) tapped(ctx context.Context, call *tap.Info) (context.Context, error) {
	if err := s.budget.mayBegin(call.FullMethodName); err != nil {
		return ctx, err
	}
	metered, err := grpcmem.ConnOf(ctx).Begin(ctx, call, classes[call.FullMethodName])
	if err != nil {
		return ctx, s.budget.explainAs(refusedRequest, err)
	}
	return s.metrics.calls.tapped(metered, call)
}
