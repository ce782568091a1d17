package member

import (
	"context"

	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"
)

// A lagging member believes for a moment that authentication is still off, and would let any client renew leases. The
// active lessor knows better, because it responds after a linearizable read. So a member that forwards renewals reports
// whether it believes that authentication is off. If it is on, the member must retry until it has caught up.

// authOffKey is in the metadata of such a stream. A member of 0.1.0 neither sends nor reads it.
const authOffKey = "balsa-authentication-off"

func withAuthOff(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, authOffKey, "1")
}

func HasAuthOff(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, authOffKey)) > 0
}

// RenewFor renews leases for a client. If authentication was enabled after the call started, it authorizes the client
// afterwards.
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
