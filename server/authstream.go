package server

import (
	"context"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// userStream is a call that lasts, of a user. The rights are checked for each message that the client sends, and again
// before an answer to it if they have changed.
type userStream struct {
	grpc.ServerStream
	member *member
	method *rpcinfo.Method
	ctx    context.Context // has the identity, if there is one

	// Only calls with one request that reads keys have these. It is received before the first answer is sent.
	asked  any
	rights *auth.State     // when the request was allowed
	who    *authn.Identity // nil if authentication was off then
}

func (s *interceptor) newUserStream(stream grpc.ServerStream, m *rpcinfo.Method) *userStream {
	u := &userStream{ServerStream: stream, member: s.member, method: m, ctx: stream.Context()}
	if a := s.store.Auth(); a.Enabled() {
		u.ctx = context.WithValue(u.ctx, authn.IdentityKey{}, s.identifyFor(u.ctx, a, m))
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
	if err := u.checkToken(m); err != nil {
		return err
	}
	rights := u.member.store.Auth()
	who, err := u.member.mayCall(u.ctx, u.method, m, authn.IdentityOf(u.ctx))
	switch m.(type) {
	case *pb.RangeRequest, *pb.SnapshotRequest:
		u.asked, u.rights, u.who = m, rights, who
	}
	return err
}

// checkToken ends the stream if a request arrives after its token has expired.
func (u *userStream) checkToken(request any) error {
	if r, ok := request.(*pb.WatchRequest); ok {
		// A simple token comes from a login, which etcd's client repeats for a new stream. A JWT may be the only one
		// that the client has: its watchers stay, and mayWatch rejects new ones.
		if r.GetCreateRequest() != nil && u.member.tokens.Signer.UsesClusterKey() && u.member.tokenExpired(u.ctx) {
			return errWatchExpired
		}
	} else if u.method.Permission != rpcinfo.Anyone && u.member.tokenExpired(u.ctx) {
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return nil
}

// SendMsg implements grpc.ServerStream.
func (u *userStream) SendMsg(m any) error {
	if u.asked != nil {
		if err := u.member.stillMay(u.ctx, u.method, u.asked, u.rights, u.who); err != nil {
			return err
		}
	}
	if _, ok := u.asked.(*pb.SnapshotRequest); ok {
		u.asked = nil // all of it was read before the first answer
	}
	return u.ServerStream.SendMsg(m)
}
