package rpc

import (
	"cmp"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
)

// healthKey is the key that "etcdctl endpoint health" reads, linearizably and without options.
const healthKey = "health"

func isHealthRead(request any) bool {
	r, ok := request.(*pb.RangeRequest)
	return ok && string(r.GetKey()) == healthKey && proto.Equal(r, &pb.RangeRequest{Key: r.Key})
}

// holdHealthRead makes the read of "etcdctl endpoint health" wait while this member has a fault. It does not fail at
// once, because the read would outlast a short pause in etcd.
//
// It must run before routing, or the read would test the proxy. It must also run before authorization, because etcdctl
// takes "permission denied" for a sign of health.
func (s *Interceptor) holdHealthRead(ctx context.Context, request any) error {
	if s.isProxy || !isHealthRead(request) {
		return nil
	}
	if err := s.reads.RequireLeader(ctx); err != nil {
		return err
	}
	waiting, cancel := callctx.Deadline(ctx, s.config.Timeout)
	defer cancel()
	switch fault := s.faults.AwaitHealthy(waiting); {
	case fault == nil:
		return nil
	case errors.Is(fault, rpctypes.ErrNoLeader):
		return cmp.Or(etcdapi.ContextError(ctx), rpctypes.ErrGRPCNoLeader)
	default:
		return etcdapi.ReadError(ctx, cmp.Or(waiting.Err(), fault))
	}
}
