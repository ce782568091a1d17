package server

import (
	"context"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/server/internal/authn"
)

// TestUserOf: whatever is made of a call's context knows the user.
func TestUserOf(t *testing.T) {
	call := &callContext{Context: t.Context(), identity: &authn.Identity{Caller: auth.Caller{User: "ann"}}}
	derived, cancel := context.WithTimeout(context.WithoutCancel(call), time.Minute)
	defer cancel()
	for _, ctx := range []context.Context{call, derived} {
		if got := authn.UserOf(ctx); got != "ann" {
			t.Errorf("the call is of %q", got)
		}
	}
	if got := authn.UserOf(&callContext{Context: t.Context()}); got != "" {
		t.Errorf("without authentication the call is of %q", got)
	}
}

// TestLoginWithAnOldToken: clients log in again when their token has ended, and still send it then. No other member is
// asked about it: that can take a second.
func TestLoginWithAnOldToken(t *testing.T) {
	t.Parallel()
	s := start(t, fastPasswords)
	c, _, ann := s.withUsers(t)
	asked := 0
	s.tokens.RemainingAtPeers = func(context.Context, string) time.Duration {
		asked++
		return 0
	}
	s.tokens.Cache[ann].Expiry.Store(1)
	c.mustCall("Authenticate", `name:"ann" password:"a"`, "token", ann)
	c.mustCall("AuthStatus", ``, "token", ann)
	if asked > 0 {
		t.Errorf("the other members were asked %d times", asked)
	}
	s.tokens.Cache[ann].Expiry.Store(1) // the login has made the same token, if it was in the same second
	if got := c.call("Range", `key:"a"`, "token", ann); got != old || asked == 0 {
		t.Errorf("%s; they were asked %d times", got, asked)
	}
}
