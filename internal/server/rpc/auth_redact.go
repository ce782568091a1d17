package rpc

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// withoutSecrets returns a request that is safe to log. err is the result of its call.
func (s *Interceptor) withoutSecrets(request any, err error) any {
	switch r := request.(type) {
	case *pb.AuthenticateRequest:
		return &pb.AuthenticateRequest{Name: s.loggedName(r.Name)}
	case *pb.AuthUserAddRequest:
		return &pb.AuthUserAddRequest{Name: s.changedName(r.Name, err), Options: r.Options}
	case *pb.AuthUserDeleteRequest:
		return &pb.AuthUserDeleteRequest{Name: s.changedName(r.Name, err)}
	case *pb.AuthUserChangePasswordRequest:
		return &pb.AuthUserChangePasswordRequest{Name: s.changedName(r.Name, err)}
	case *pb.AuthUserGetRequest:
		return &pb.AuthUserGetRequest{Name: s.loggedName(r.Name)}
	case *pb.AuthUserGrantRoleRequest:
		return &pb.AuthUserGrantRoleRequest{User: s.changedName(r.User, err), Role: r.Role}
	case *pb.AuthUserRevokeRoleRequest:
		return &pb.AuthUserRevokeRoleRequest{Name: s.changedName(r.Name, err), Role: r.Role}
	}
	return request
}

// loggedName returns the name if it is a user's.
func (s *Interceptor) loggedName(name string) string {
	if _, exists := s.store.Auth().User(name); !exists {
		return authn.UnknownUser
	}
	return name
}

// changedName is loggedName for a change. If that may have been applied, the audit log needs the name, although this
// member's store has no such user any more, or not yet.
func (s *Interceptor) changedName(name string, err error) string {
	switch etcdapi.CodeOf(err) {
	case codes.OK, codes.Canceled, codes.DeadlineExceeded, codes.Unavailable:
		return name
	}
	return s.loggedName(name)
}
