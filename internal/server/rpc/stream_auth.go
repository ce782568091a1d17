package rpc

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// userStream authorizes a streaming RPC: each message from the client, and again before a response if the permissions
// have changed.
type userStream struct {
	grpc.ServerStream
	interceptor *Interceptor
	method      *rpcinfo.Method
	ctx         context.Context // has the identity, if there is one
	// defersAuthorization leaves the messages to the handler, which may ask a proxy instead of the local state.
	defersAuthorization bool

	// These are set only for calls with a single request that reads keys. It is received before the first response is
	// sent.
	request   any
	authState *auth.State     // the state against which the request was authorized
	who       *authn.Identity // nil if authentication was off then
}

func (s *Interceptor) newUserStream(stream grpc.ServerStream, m *rpcinfo.Method) *userStream {
	u := &userStream{ServerStream: stream, interceptor: s, method: m, ctx: stream.Context()}
	u.defersAuthorization = m.WhenDegraded == rpcinfo.InSteps
	if a := s.store.Auth(); a.Enabled() {
		u.ctx = context.WithValue(u.ctx, authn.IdentityKey{}, s.access.IdentifyFor(u.ctx, a, m))
	}
	return u
}

// Context implements grpc.ServerStream.
func (u *userStream) Context() context.Context { return u.ctx }

// RecvMsg implements grpc.ServerStream. Its error ends the call.
func (u *userStream) RecvMsg(m any) error {
	if err := u.ServerStream.RecvMsg(m); err != nil {
		return err
	}
	if err := u.checkToken(m); err != nil || u.defersAuthorization {
		return err
	}
	return u.authorize(m)
}

func (u *userStream) authorize(m any) error {
	authState := u.interceptor.store.Auth()
	who, err := u.interceptor.access.Authorize(u.ctx, u.method, m, authn.IdentityOf(u.ctx))
	switch m.(type) {
	case *pb.RangeRequest, *pb.SnapshotRequest:
		u.request, u.authState, u.who = m, authState, who
	}
	return err
}

// checkToken ends the stream if a request arrives after its token has expired. A watch rejects only the request.
func (u *userStream) checkToken(request any) error {
	_, isWatch := request.(*pb.WatchRequest)
	if isWatch || u.method.Permission == rpcinfo.Anyone {
		return nil
	}
	// TokenExpired comes first, because it also extends the lifetime of a valid token.
	if access := u.interceptor.access; access.TokenExpired(u.ctx) && !access.IsOpen(request) {
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return nil
}

// SendMsg implements grpc.ServerStream.
func (u *userStream) SendMsg(m any) error {
	if u.request != nil {
		if err := u.interceptor.access.Reauthorize(u.ctx, u.method, u.request, u.authState, u.who); err != nil {
			return err
		}
	}
	if _, ok := u.request.(*pb.SnapshotRequest); ok {
		u.request = nil // all data was read before the first response
	}
	return u.ServerStream.SendMsg(m)
}
