package access

import (
	"context"
	"slices"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// permitsRenewal returns an error unless the user may write all keys of a lease. The store caches the result, or each
// renewal would read the keys from a disk that may be stalled.
func (s *Checker) permitsRenewal(a *auth.State, c *auth.Caller, id int64) error {
	check := func() error { return s.permitsLease(a, c, id, a.MayWrite) }
	// The cache does not cover the validity of the caller's token.
	if a.Authenticated(*c) != nil || a.MayAdminister(*c) == nil {
		return check()
	}
	return s.Store.CheckWriter(id, c.User, a.Revision(), check)
}

// IsKnownToRenew reports whether Authorize would admit the renewal of each lease, without a wait or the disk.
func (s *Checker) IsKnownToRenew(ctx context.Context, ids []int64) bool {
	// A member that has just started may not know yet that authentication is on.
	if s.Node.CheckCaughtUp() != nil || s.Reads.RequireLeader(ctx) != nil {
		return false
	}
	a, who := s.Store.Auth(), authn.IdentityOf(ctx)
	switch {
	case !a.Enabled():
		return true
	case who == nil || who.Err != nil || a.Authenticated(who.CallerAt(a)) != nil:
		return false
	case a.MayAdminister(who.CallerAt(a)) == nil:
		return true
	}
	uncached := func() error { return auth.ErrPermissionDenied }
	return !slices.ContainsFunc(ids, func(id int64) bool {
		return s.Store.CheckWriter(id, who.Caller.User, a.Revision(), uncached) != nil
	})
}
