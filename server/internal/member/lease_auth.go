package member

import (
	"context"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/internal/capability"
	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// A lagging member believes for a moment that authentication is still off, and would let any client renew leases. The
// active lessor knows better, because it confirms nothing until it has applied that change. So a member that forwards
// renewals reports whether it believes that authentication is off. If it is on, the member retries until it knows.

// authOffKey is in the metadata of such a stream. A member of 0.1.0 neither sends nor reads it.
const authOffKey = "balsa-authentication-off"

func withAuthOff(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, authOffKey, "1")
}

func HasAuthOff(ctx context.Context) bool {
	return len(metadata.ValueFromIncomingContext(ctx, authOffKey)) > 0
}

// RenewFor renews leases for a client. If authentication was enabled after the call started, it authorizes the client
// afterwards. A TTL is renewal.TTLNotYet if the lessor has been unable to decide for as long as wait.
func (s *Member) RenewFor(ctx context.Context, ids []int64, wait time.Duration) ([]int64, error) {
	ttls, err := s.renew(ctx, ids, wait)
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

// permitsRenewal returns an error unless the user may write all keys of a lease. The store caches the result, or each
// renewal would read the keys from a disk that may be stalled.
func (s *Member) permitsRenewal(a *auth.State, c *auth.Caller, id int64) error {
	check := func() error { return s.permitsLease(a, c, id, a.MayWrite) }
	store := private.Of[capability.Store](s.Store)
	// The cache does not cover the validity of the caller's token.
	if store == nil || a.Authenticated(*c) != nil || a.MayAdminister(*c) == nil {
		return check()
	}
	return store.CheckWriter(id, c.User, a.Revision(), check)
}

// IsKnownToRenew reports whether the client may renew the leases, as far as that is known without the disk.
func (s *Member) IsKnownToRenew(ctx context.Context, ids []int64) bool {
	a, who := s.Store.Auth(), authn.IdentityOf(ctx)
	switch {
	case !a.Enabled():
		return true
	case who == nil || a.Authenticated(who.Caller) != nil:
		return false
	case a.MayAdminister(who.Caller) == nil:
		return true
	}
	store, uncached := private.Of[capability.Store](s.Store), func() error { return auth.ErrPermissionDenied }
	return store != nil && !slices.ContainsFunc(ids, func(id int64) bool {
		return store.CheckWriter(id, who.Caller.User, a.Revision(), uncached) != nil
	})
}
