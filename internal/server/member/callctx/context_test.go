package callctx

import (
	"context"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestUserOf: any context derived from a call's context has the user.
func TestUserOf(t *testing.T) {
	call := &Unary{Context: t.Context(), Identity: &authn.Identity{Caller: auth.Caller{User: "ann"}}}
	derived, cancel := context.WithTimeout(context.WithoutCancel(call), time.Minute)
	defer cancel()
	for _, ctx := range []context.Context{call, derived} {
		if got := authn.UserOf(ctx); got != "ann" {
			t.Errorf("the call's user is %q", got)
		}
	}
	if got := authn.UserOf(&Unary{Context: t.Context()}); got != "" {
		t.Errorf("without authentication the call's user is %q", got)
	}
}
