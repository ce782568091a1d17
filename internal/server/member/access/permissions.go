package access

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Authorize returns an error unless the client may call the method with the request. It runs before each handler, and
// for each message of a stream. It returns the client's identity, or nil while authentication is off.
//
// This member may lag behind a permission that was just granted, so it does a linearizable read before it rejects a
// call. For revoked permissions see awaitAuthState and Reauthorize, and kv.Permits for writes.
func (s *Checker) Authorize(
	ctx context.Context, m *rpcinfo.Method, request any, who *authn.Identity,
) (*authn.Identity, error) {
	if err := s.awaitAuthState(ctx, m); err != nil {
		return nil, err
	}
	a := s.Store.Auth()
	if !a.Enabled() {
		return nil, nil
	}
	who, err := s.decide(ctx, a, m, request, who)
	if err == nil {
		return who, nil
	}
	if s.Reads.AwaitReadable(ctx, false) == nil {
		if newest := s.Store.Auth(); newest != a {
			who, err = s.decide(ctx, newest, m, request, nil)
		}
	}
	return who, etcdapi.ClientError(err)
}

// awaitAuthState waits until this member's permissions are current, for methods that are not authorized again later.
// Otherwise any client could administer the cluster through a member that has just started, or lags, and believes that
// authentication is off.
func (s *Checker) awaitAuthState(ctx context.Context, m *rpcinfo.Method) error {
	switch {
	case m.Permission == rpcinfo.Anyone, m.Permission == rpcinfo.PerMessage && m.Needs == rpcinfo.NeedsProposal:
		return nil // kv.Permits checks the second kind when the command is applied
	case m.Effect == rpcinfo.Administers, m.Permission == rpcinfo.Admin && m.Needs == rpcinfo.NeedsProposal:
		return s.Reads.AwaitReadable(ctx, false)
	case m.Needs == rpcinfo.NeedsQuorum, m.Needs == rpcinfo.NeedsProposal:
		if err := s.Reads.RequireLeader(ctx); err != nil {
			return err
		}
		return s.Reads.AwaitCaughtUp(ctx) // leases: the state from before the restart is recent enough
	case m.Needs == rpcinfo.NeedsNothing, m.Needs == rpcinfo.NeedsLocalView && m.Permission != rpcinfo.PerOperation:
		return s.awaitUsers(ctx)
	case m.Permission == rpcinfo.Admin: // a replica that has its served state does not wait to catch up
		return s.awaitUsers(ctx)
	}
	return nil // the handler waits if necessary, and Reauthorize runs afterwards
}

// Reauthorize repeats Authorize after a read, so that a permission that was revoked before the data was read is not
// honored. who is nil if the client has not been authenticated yet.
func (s *Checker) Reauthorize(
	ctx context.Context, m *rpcinfo.Method, request any, before *auth.State, who *authn.Identity,
) error {
	a := s.Store.Auth()
	if a == before || !a.Enabled() || m.Effect != rpcinfo.Reads && !readsOnly(request) {
		return nil
	}
	_, err := s.decide(ctx, a, m, request, who)
	return etcdapi.ClientError(err)
}

func readsOnly(request any) bool {
	r, ok := request.(*pb.TxnRequest)
	return ok && rpcinfo.IsReadOnlyTxn(r)
}

// decide applies rpcinfo.Methods. who is nil if the client has not been authenticated yet.
func (s *Checker) decide(
	ctx context.Context, a *auth.State, m *rpcinfo.Method, request any, who *authn.Identity,
) (*authn.Identity, error) {
	if !a.Enabled() {
		return nil, nil
	}
	if who == nil {
		who = s.IdentifyFor(ctx, a, m)
	}
	if m.Permission == rpcinfo.Anyone || m.Permission == rpcinfo.PerOperation {
		return who, nil
	}
	return who, s.Permits(a, who, m.Permission, request)
}

// Permits returns an error of package auth unless the user has the permission.
func (s *Checker) Permits(a *auth.State, who *authn.Identity, needed rpcinfo.Permission, request any) error {
	if s.IsOpen(request) {
		return nil
	}
	if who.Err != nil {
		return who.Err
	}
	var err error
	switch caller := who.CallerAt(a); needed {
	case rpcinfo.AnyUser:
		err = a.Authenticated(caller)
	case rpcinfo.ExistingUser:
		err = requireUser(a, caller)
	case rpcinfo.Admin:
		err = a.MayAdminister(caller)
	default:
		err = s.permitsMessage(a, &caller, request)
	}
	if err == auth.ErrAuthOldRevision && who.Token != nil && s.Tokens.Signer.UsesClusterKey() {
		return auth.ErrInvalidAuthToken // etcd invalidates such a token immediately
	}
	return err
}

// requireUser returns an error unless the caller is authenticated as a user who exists.
func requireUser(a *auth.State, c auth.Caller) error {
	if err := a.Authenticated(c); err != nil {
		return err
	}
	if _, exists := a.User(c.User); !exists && a.Enabled() {
		return auth.ErrUserNotFound
	}
	return nil
}

// permitsMessage checks the permissions that a request needs, for methods with rpcinfo.PerMessage.
func (s *Checker) permitsMessage(a *auth.State, c *auth.Caller, request any) error {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return a.MayRead(*c, r.Key, r.RangeEnd)
	case *pb.WatchCreateRequest:
		return a.MayRead(*c, r.Key, r.RangeEnd)
	case *pb.PutRequest:
		return kv.Permits(a, &kv.Command{Put: etcdapi.PutRequest(r), Caller: c})
	case *pb.DeleteRangeRequest:
		return kv.Permits(a, &kv.Command{DeleteRange: etcdapi.DeleteRangeRequest(r), Caller: c})
	case *pb.TxnRequest:
		if len(r.Compare)+len(r.Success)+len(r.Failure) == 0 {
			return nil // as in etcd
		}
		return kv.Permits(a, &kv.Command{Txn: etcdapi.TxnRequest(r), Caller: c})
	case *pb.LeaseKeepAliveRequest:
		return s.permitsRenewal(a, c, r.ID)
	case *pb.LeaseTimeToLiveRequest:
		if !r.Keys {
			return requireUser(a, *c)
		}
		return s.permitsLease(a, c, r.ID, a.MayRead)
	case *pb.LeaseLeasesRequest:
		return s.permitsAllLeases(a, c)
	case *pb.AlarmRequest:
		if r.Action == pb.AlarmRequest_GET {
			return a.Authenticated(*c)
		}
	case *pb.AuthUserGetRequest:
		if r.Name == c.User {
			return a.Authenticated(*c)
		}
	case *pb.AuthRoleGetRequest:
		if u, ok := a.User(c.User); ok && u.Has(r.Role) {
			return a.Authenticated(*c)
		}
	}
	return a.MayAdminister(*c) // the default for any request that is not listed above
}

// permitsLease returns an error unless the user has a permission on all keys of a lease.
func (s *Checker) permitsLease(
	a *auth.State, c *auth.Caller, id int64, may func(auth.Caller, []byte, []byte) error,
) (err error) {
	if err := requireUser(a, *c); err != nil || a.MayAdminister(*c) == nil {
		return err
	}
	s.Store.VisitLeaseKeys(id, func(key string) bool {
		err = may(*c, []byte(key), nil)
		return err == nil
	})
	return err
}

// permitsAllLeases authorizes listing all leases. As in etcd, that needs read permission on all of their keys.
func (s *Checker) permitsAllLeases(a *auth.State, c *auth.Caller) error {
	if err := requireUser(a, *c); err != nil || a.MayAdminister(*c) == nil {
		return err
	}
	for last := uint64(0); ; {
		some := s.Store.LeasesAfter(last, part.LeasesPerRead)
		for _, l := range some {
			if err := s.permitsLease(a, c, l.ID, a.MayRead); err != nil {
				return err
			}
			last = l.Grant
		}
		if len(some) < part.LeasesPerRead {
			return nil
		}
	}
}

// AuthorizeOperation authorizes a request that the server makes on behalf of a call's user. It is for methods with
// rpcinfo.PerOperation.
func (s *Checker) AuthorizeOperation(ctx context.Context, request any) error {
	a := s.Store.Auth()
	err := s.permitsPart(ctx, a, request)
	if err != nil && s.Reads.AwaitReadable(ctx, false) == nil {
		if newest := s.Store.Auth(); newest != a {
			err = s.permitsPart(ctx, newest, request)
		}
	}
	return etcdapi.ClientError(err)
}

// AuthorizeKeys returns an error unless the call's user may read all keys of a response. Both keys and permissions may
// have changed since the call was admitted.
func (s *Checker) AuthorizeKeys(ctx context.Context, keys [][]byte) error {
	for _, key := range keys {
		if err := s.AuthorizeOperation(ctx, &pb.RangeRequest{Key: key}); err != nil {
			return err
		}
	}
	return nil
}

func (s *Checker) permitsPart(ctx context.Context, a *auth.State, request any) error {
	if !a.Enabled() {
		return nil
	}
	who := authn.IdentityOf(ctx)
	if who == nil { // the call started while authentication was off, or this member did not know that it is on
		who = s.Identify(ctx, a)
	}
	return s.Permits(a, who, rpcinfo.PerMessage, request)
}

// IsDeniedLocally reports whether authorization would wait for a linearizable read.
func (s *Checker) IsDeniedLocally(ctx context.Context, needed rpcinfo.Permission, request any) bool {
	a, who := s.Store.Auth(), authn.IdentityOf(ctx)
	return a.Enabled() && (who == nil || s.Permits(a, who, needed, request) != nil)
}
