package member

import (
	"bytes"
	"context"
	"time"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/internal/proposaltag"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/server/internal/auditing"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// CertificateUser returns the common name in the client's certificate if certificate authentication is on. It is empty
// for a call over HTTP, because the gateway's connection has no certificate.
func (s *Member) CertificateUser(ctx context.Context) string {
	if !s.Config.ClientCertAuth {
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

// proposeForCaller proposes a command on behalf of the call's client. If this member did not know at the start of the
// call that authentication is on, the command is rejected as anonymous, and is proposed again with the user.
func (s *Member) proposeForCaller(
	ctx context.Context, c kv.Command, tag *proposaltag.Tag,
) (balsa.Result[kv.Response], error) {
	first := ctx
	if tag != nil {
		first = proposaltag.With(ctx, proposaltag.Use{Tag: tag})
	}
	result, err := s.Node.Propose(first, c)
	if c.Caller != nil || err != nil || result.Value.Err != auth.ErrUserEmpty {
		return result, err
	}
	who := s.identify(ctx, s.Store.Auth())
	if who.Err != nil {
		result.Value.Err = who.Err
	}
	if who.Caller.User == "" {
		return result, nil
	}
	c.Caller, auditing.NoteOf(ctx).User = &who.Caller, who.Caller.User
	return s.Node.Propose(ctx, c)
}

// IdentifyFor is identify for a call of a method. If the method needs no authentication, only the audit log and the
// client limits use the identity. Then the token is not looked up at other members, which would delay the login that
// replaces it.
func (s *Member) IdentifyFor(ctx context.Context, a *auth.State, m *rpcinfo.Method) *authn.Identity {
	if m.Permission == rpcinfo.Anyone && s.Tokens.Signer.UsesClusterKey() {
		if token := authn.TokenOf(ctx); token != "" && s.Tokens.Remaining(token) == 0 {
			return &authn.Identity{}
		}
	}
	return s.identify(ctx, a)
}

// identify authenticates the client of a call. A token takes precedence over a certificate, as in etcd.
func (s *Member) identify(ctx context.Context, a *auth.State) *authn.Identity {
	if token := authn.TokenOf(ctx); token != "" {
		seen, err := s.Tokens.Check(ctx, a, token)
		if err != nil {
			return &authn.Identity{Err: err}
		}
		return &authn.Identity{Caller: seen.Caller, Token: seen}
	}
	if name := s.CertificateUser(ctx); name != "" {
		return &authn.Identity{Caller: auth.Caller{User: name, Revision: a.Revision()}}
	}
	return &authn.Identity{}
}

// TokenExpired reports whether the token with which a stream was opened is no longer valid. If it is still valid, this
// counts as a use.
func (s *Member) TokenExpired(ctx context.Context) bool {
	who, a := authn.IdentityOf(ctx), s.Store.Auth()
	if who == nil || who.Token == nil || !a.Enabled() {
		return false
	}
	if who.Token.Valid(time.Now()) && bytes.Equal(who.Token.Key, s.Tokens.Signer.ClusterKey(a)) {
		s.Tokens.Touch(who.Token)
		return false
	}
	_, err := s.Tokens.Check(ctx, a, authn.TokenOf(ctx)) // it may have been used at another member
	return err != nil
}
