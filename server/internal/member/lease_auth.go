package member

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

// authOffKey is in the metadata of such a stream. A member of 0.1.0 neither sends nor reads it.
const authOffKey = "balsa-authentication-off"

func withAuthOff(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, authOffKey, "1")
}

func HasAuthOff(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, authOffKey)) > 0
}

// RenewFor renews leases for a client. If authentication was off when its call began, and is on now, the client may
// have been let in too early.
func (s *Member) RenewFor(ctx context.Context, ids []int64) ([]int64, error) {
	ttls, err := s.renew(ctx, ids)
	if err != nil || authn.IdentityOf(ctx) != nil {
		return ttls, err
	}
	for _, id := range ids {
		request := &pb.LeaseKeepAliveRequest{ID: id}
		if err := s.Reauthorize(ctx, rpcinfo.Methods[pb.Lease_LeaseKeepAlive_FullMethodName], request, nil,
			nil); err != nil {
			return nil, err
		}
	}
	return ttls, nil
}
