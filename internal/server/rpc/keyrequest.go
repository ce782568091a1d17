package rpc

import (
	"context"
	"crypto/tls"
	"net/url"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/keyrequest"
	"github.com/balsa-raft/balsa/internal/server/member"
)

// keyService serves keyrequest.Request. It authorizes each as the client port does a MemberUpdate.
type keyService struct {
	*member.Member
	auth      *AuthService
	clientTLS *tls.Config // nil unless clients need a certificate
}

// ServeKeyRequests makes the peer port pin the keys of servers that replace a lost data directory. clientTLS is nil
// unless clients need a certificate.
func ServeKeyRequests(m *member.Member, clientTLS *tls.Config) {
	s := keyService{m, NewAuthService(m), clientTLS}
	m.Node.Listener().HandleKeyRequests(func(ctx context.Context, conn *peerkey.Conn) {
		keyrequest.Serve(conn, func(r keyrequest.Request) error {
			ctx, cancel := context.WithTimeout(ctx, m.Config.Timeout)
			defer cancel()
			err := s.serve(peer.NewContext(ctx, &peer.Peer{Addr: conn.RemoteAddr()}), r, conn.Key)
			conn.SetDeadline(time.Now().Add(m.Config.Timeout)) // that of the handshake may have passed
			return err
		})
	})
}

func (s keyService) serve(ctx context.Context, r keyrequest.Request, key peerkey.Key) error {
	// This comes first, or anybody who reaches the peer port could try passwords there at any time.
	//mutant:false peer-port-checks-any-password
	if err := s.Membership.CheckKeyRequest(r.Member, key, r.IsDryRun); err != nil {
		return err
	}
	began, update := time.Now(), &pb.MemberUpdateRequest{ID: r.Member}
	call := rpcinfo.Call{Method: pb.Cluster_MemberUpdate_FullMethodName, Request: update}
	call.Ctx, call.Err = s.authorize(ctx, r, key, update)
	if r.IsDryRun {
		call.Method, call.Request = pb.Auth_Authenticate_FullMethodName, nil
	} else if call.Err == nil {
		call.Err = s.Membership.PinKey(call.Ctx, r.Member, key)
	}
	call.Took = time.Since(began)
	s.Config.Audit.CallEnded(&call)
	return call.Err
}

// authorize returns ctx with what it has found out about the sender, also after an error.
func (s keyService) authorize(
	ctx context.Context, r keyrequest.Request, key peerkey.Key, update *pb.MemberUpdateRequest,
) (context.Context, error) {
	//mutant:false peer-port-needs-no-client-certificate
	if s.clientTLS != nil {
		state, err := r.Verify(s.clientTLS, key, hostsOf(s.Membership.Roster().Find(r.Member)))
		if err != nil {
			return ctx, err
		}
		sender, _ := peer.FromContext(ctx)
		sender.AuthInfo = credentials.TLSInfo{State: state}
	}
	if r.User != "" {
		login, err := s.auth.Authenticate(ctx, &pb.AuthenticateRequest{Name: r.User, Password: r.Password})
		if err != nil && !etcdapi.IsError(err, rpctypes.ErrGRPCAuthNotEnabled) {
			return ctx, err
		}
		ctx = metadata.NewIncomingContext(ctx, metadata.Pairs(rpctypes.TokenFieldNameGRPC, login.GetToken()))
	}
	who, err := s.Access.Authorize(ctx, rpcinfo.Methods[pb.Cluster_MemberUpdate_FullMethodName], update, nil)
	return context.WithValue(ctx, authn.IdentityKey{}, who), err
}

// hostsOf returns the hosts in a member's URLs. It omits a local client URL, because many certificates name localhost.
func hostsOf(m *pb.Member) (hosts []string) {
	for i, text := range slices.Concat(m.GetPeerURLs(), m.GetClientURLs()) {
		u, err := url.Parse(text)
		if err == nil && u.Hostname() != "" && (i < len(m.PeerURLs) || !endpoint.IsLocal(u.Host)) {
			hosts = append(hosts, u.Hostname())
		}
	}
	slices.Sort(hosts)
	return slices.Compact(hosts)
}
