package server

import (
	"context"

	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
)

// A member that lags takes authentication to be off for a moment after it was turned on, and lets everybody renew
// leases. The member that keeps the leases knows better: it answers after a linearizable read. So those that pass
// renewals on tell it while they take authentication to be off. If it is on, they have to ask again, until they know.

// offKey is in the metadata of such a stream. A member of 0.1.0 neither sends nor reads it.
const offKey = "balsa-authentication-off"

func sayOff(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, offKey, "1")
}

func saysOff(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, offKey)) > 0
}

// renewFor renews leases for a client. If authentication was off when its call began, and is on now, the client may
// have been let in too early.
func (s *member) renewFor(ctx context.Context, ids []int64) ([]int64, error) {
	ttls, err := s.renew(ctx, ids)
	if err != nil || authn.IdentityOf(ctx) != nil {
		return ttls, err
	}
	for _, id := range ids {
		request := &pb.LeaseKeepAliveRequest{ID: id}
		if err := s.stillMay(ctx, rpcinfo.Methods[pb.Lease_LeaseKeepAlive_FullMethodName], request, nil,
			nil); err != nil {
			return nil, err
		}
	}
	return ttls, nil
}
