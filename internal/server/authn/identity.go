package authn

import (
	"context"
	"strings"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// Identity is the authenticated client of a call. While authentication is on, it is determined once before the handler
// runs, and kept in the call's context. It is immutable.
type Identity struct {
	Caller auth.Caller  // the zero value is an anonymous client
	Token  *cachedToken // nil unless the client authenticated with a token
	Err    error        // why the token is invalid; ignored by methods that need no authentication
	// ByCertificate is set if the client's certificate names the user.
	ByCertificate bool
}

// CallerAt returns the caller to authorize against a. A new password invalidates a token, but not a certificate.
func (i *Identity) CallerAt(a *auth.State) auth.Caller {
	if i.ByCertificate {
		return auth.Caller{User: i.Caller.User, Revision: a.Revision()}
	}
	return i.Caller
}

// IdentityKey is the key of the *Identity in a call's context.
type IdentityKey struct{}

// UserOf returns the name of the call's user. It is empty while authentication is off, and for anonymous clients.
func UserOf(ctx context.Context) string {
	if i := IdentityOf(ctx); i != nil {
		return i.Caller.User
	}
	return ""
}

// IdentityOf returns nil for calls that started while authentication was off, and for the server's own operations.
func IdentityOf(ctx context.Context) *Identity {
	i, _ := ctx.Value(IdentityKey{}).(*Identity)
	return i
}

// CallerOf returns the value for kv.Command.Caller.
func CallerOf(ctx context.Context) *auth.Caller {
	if i := IdentityOf(ctx); i != nil {
		return &i.Caller
	}
	return nil
}

// TokenOf returns the token that a client has sent. Over HTTP it comes in the header "Authorization".
func TokenOf(ctx context.Context) string {
	for _, name := range []string{rpctypes.TokenFieldNameGRPC, rpctypes.TokenFieldNameSwagger} {
		if sent := metadata.ValueFromIncomingContext(ctx, name); len(sent) > 0 {
			return strings.TrimPrefix(sent[0], "Bearer ")
		}
	}
	return ""
}
