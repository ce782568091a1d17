package server

import (
	"bytes"
	"context"
	"strings"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/kv"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// identity is who makes a call. While authentication is on it is found once, before the handler runs, and is kept in
// the call's context. It does not change.
type identity struct {
	caller auth.Caller // the zero value is somebody who has not said anything
	token  *seenToken  // nil if the client has proved in another way who it is
	err    error       // why the client's token does not count; methods for everybody do not look at it
}

// identityKey is the key of the *identity in a call's context.
type identityKey struct{}

// userOf returns the name of the user who makes the call. It is empty while authentication is off, and if the client
// has not said who it is.
func userOf(ctx context.Context) string {
	if i := identityOf(ctx); i != nil {
		return i.caller.User
	}
	return ""
}

// identityOf returns nil for calls that began while authentication was off, and for what the server does by itself.
func identityOf(ctx context.Context) *identity {
	i, _ := ctx.Value(identityKey{}).(*identity)
	return i
}

// callerOf returns who asks for a command: see kv.Command.Caller.
func callerOf(ctx context.Context) *auth.Caller {
	if i := identityOf(ctx); i != nil {
		return &i.caller
	}
	return nil
}

// proposeForCaller proposes a command in the name of the client whose call it is. This member may not have known when
// the call began that authentication is on. Then the command was refused as nobody's, and is proposed again.
func (s *member) proposeForCaller(ctx context.Context, c kv.Command) (balsa.Result[kv.Response], error) {
	result, err := s.node.Propose(ctx, c)
	if c.Caller != nil || err != nil || result.Value.Err != auth.ErrUserEmpty {
		return result, err
	}
	who := s.identify(ctx, s.store.Auth())
	if who.err != nil {
		result.Value.Err = who.err
	}
	if who.caller.User == "" {
		return result, nil
	}
	c.Caller, auditNoteOf(ctx).user = &who.caller, who.caller.User
	return s.node.Propose(ctx, c)
}

// identifyFor is identify for a call of a method. If that is for everybody, only the audit log and the bounds of
// clients want to know who it is. Then no other member is asked about a token: that would hold up the login that
// replaces it.
func (s *member) identifyFor(ctx context.Context, a *auth.State, m *method) *identity {
	if m.right == everybody && s.tokens.signer.ofCluster() {
		if token := tokenOf(ctx); token != "" && s.tokens.left(token) == 0 {
			return &identity{}
		}
	}
	return s.identify(ctx, a)
}

// identify finds out who makes a call. A token counts more than a certificate, as in etcd.
func (s *member) identify(ctx context.Context, a *auth.State) *identity {
	if token := tokenOf(ctx); token != "" {
		seen, err := s.tokens.check(ctx, a, token)
		if err != nil {
			return &identity{err: err}
		}
		return &identity{caller: seen.caller, token: seen}
	}
	if name := s.certificateName(ctx); name != "" {
		return &identity{caller: auth.Caller{User: name, Revision: a.Revision()}}
	}
	return &identity{}
}

// tokenExpired reports whether the token with which a stream was opened is no longer valid. If it is still valid, this
// counts as a use.
func (s *member) tokenExpired(ctx context.Context) bool {
	who, a := identityOf(ctx), s.store.Auth()
	if who == nil || who.token == nil || !a.Enabled() {
		return false
	}
	if who.token.counts(time.Now()) && bytes.Equal(who.token.key, s.tokens.signer.clusterKey(a)) {
		s.tokens.used(who.token)
		return false
	}
	_, err := s.tokens.check(ctx, a, tokenOf(ctx)) // it may have been used at another member
	return err != nil
}

// tokenOf returns the token that a client has sent. Over HTTP it comes in the header "Authorization".
func tokenOf(ctx context.Context) string {
	for _, name := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if sent := metadata.ValueFromIncomingContext(ctx, name); len(sent) > 0 {
			return strings.TrimPrefix(sent[0], "Bearer ")
		}
	}
	return ""
}
