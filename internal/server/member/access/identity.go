package access

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// CertificateUser returns the common name in the client's certificate if certificate authentication is on. It is empty
// for a call over HTTP, because the gateway's connection has no certificate.
func (s *Checker) CertificateUser(ctx context.Context) string {
	if !s.ClientCertAuth {
		return ""
	}
	if origin, ok := rpcinfo.OriginOf(ctx); ok {
		return origin.CertificateUser
	}
	p, ok := peer.FromContext(ctx)
	if !ok {
		return ""
	}
	info, _ := p.AuthInfo.(credentials.TLSInfo)
	return rpcinfo.VerifiedCommonName(&info.State)
}

// IdentifyFor is Identify for a call of a method. If the method needs no authentication, only the audit log and the
// client limits use the identity. Then the token is not looked up at other members, which would delay the login that
// replaces it.
func (s *Checker) IdentifyFor(ctx context.Context, a *auth.State, m *rpcinfo.Method) *authn.Identity {
	if m.Permission == rpcinfo.Anyone && s.Tokens.Signer.UsesClusterKey() {
		if token := authn.TokenOf(ctx); token != "" && s.Tokens.Remaining(token) == 0 {
			return &authn.Identity{}
		}
	}
	return s.Identify(ctx, a)
}

// Identify authenticates the client of a call. A token takes precedence over a certificate, as in etcd.
func (s *Checker) Identify(ctx context.Context, a *auth.State) *authn.Identity {
	if token := authn.TokenOf(ctx); token != "" {
		seen, err := s.Tokens.Check(ctx, a, token)
		if err != nil {
			return &authn.Identity{Err: err}
		}
		return &authn.Identity{Caller: seen.Caller, Token: seen}
	}
	if name := s.CertificateUser(ctx); name != "" {
		return &authn.Identity{Caller: auth.Caller{User: name, Revision: a.Revision()}, ByCertificate: true}
	}
	return &authn.Identity{}
}

// CheckWatchToken returns an error if the token of a watch stream admits no new watcher. A simple token expires only
// from disuse, so it stays valid for the stream that uses it: a client cannot replace it without ending its watchers.
// For other calls it still expires.
func (s *Checker) CheckWatchToken(ctx context.Context) error {
	who, a, isSimple := authn.IdentityOf(ctx), s.Store.Auth(), s.Tokens.Signer.UsesClusterKey()
	switch {
	case who == nil || who.Token == nil:
	case isSimple && s.Tokens.HasValidKey(a, who.Token):
		if who.Token.Valid(time.Now()) {
			s.Tokens.Touch(who.Token)
		}
	case !s.TokenExpired(ctx):
	case isSimple && callctx.ResumesWatches(ctx): // a JWT may be the only one that the client has
		return etcdapi.ErrWatchReauth
	default:
		return rpctypes.ErrGRPCInvalidAuthToken
	}
	return nil
}

// TokenExpired reports whether the token with which a stream was opened is no longer valid. If it is still valid, this
// counts as a use.
func (s *Checker) TokenExpired(ctx context.Context) bool {
	who, a := authn.IdentityOf(ctx), s.Store.Auth()
	if who == nil || who.Token == nil || !a.Enabled() {
		return false
	}
	if who.Token.Valid(time.Now()) && s.Tokens.HasValidKey(a, who.Token) {
		s.Tokens.Touch(who.Token)
		return false
	}
	_, err := s.Tokens.Check(ctx, a, authn.TokenOf(ctx)) // it may have been used at another member
	return err != nil
}
