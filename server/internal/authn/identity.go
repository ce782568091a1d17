package authn

import (
	"context"
	"strings"

	"github.com/balsa-raft/balsa/auth"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"
)

// Identity is who makes a call. While authentication is on it is found once, before the handler runs, and is kept in
// the call's context. It does not change.
type Identity struct {
	Caller auth.Caller  // the zero value is somebody who has not said anything
	Token  *cachedToken // nil if the client has proved in another way who it is
	Err    error        // why the client's token does not count; methods for everybody do not look at it
}

// IdentityKey is the key of the *identity in a call's context.
type IdentityKey struct{}

// UserOf returns the name of the user who makes the call. It is empty while authentication is off, and if the client
// has not said who it is.
func UserOf(ctx context.Context) string {
	if i := IdentityOf(ctx); i != nil {
		return i.Caller.User
	}
	return ""
}

// IdentityOf returns nil for calls that began while authentication was off, and for what the server does by itself.
func IdentityOf(ctx context.Context) *Identity {
	i, _ := ctx.Value(IdentityKey{}).(*Identity)
	return i
}

// CallerOf returns who asks for a command: see kv.Command.Caller.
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
