package instance

import (
	"context"
	"errors"
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/settings"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestLoginsAreBounded: concurrent logins are queued up to a limit, and the next one is rejected early.
func TestLoginsAreBounded(t *testing.T) { simulate(t, testLoginsAreBounded) }

func testLoginsAreBounded(t *testing.T) {
	p := authn.NewPasswords(settings.BcryptCostMin)
	hash, err := p.Hash(t.Context(), "right")
	if err != nil {
		t.Fatal(err)
	}
	for range cap(p.Working) {
		p.Working <- struct{}{}
	}
	ctx, giveUp := context.WithCancel(t.Context())
	ended := make(chan error, authn.LoginsWaitingMax)
	for i := range authn.LoginsWaitingMax {
		from := callFrom(ctx, fmt.Sprint("10.0.0.", i/authn.ClientLoginsMax))
		go func() { ended <- p.Check(from, "ann", hash, "right") }()
	}
	eventually(t, "all logins to wait", func() bool { return len(p.Waiting) == authn.LoginsWaitingMax })
	if err := p.Check(t.Context(), "ann", hash, "right"); err != rpctypes.ErrGRPCRequestTooManyRequests {
		t.Errorf("one more: %v", err)
	}
	giveUp()
	for range authn.LoginsWaitingMax {
		if err := <-ended; err != rpctypes.ErrGRPCCanceled {
			t.Fatal(err)
		}
	}
	<-p.Working
	if err := p.Check(t.Context(), "ann", hash, "right"); err != nil {
		t.Error(err)
	}
	p.Working <- struct{}{}
	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := p.Check(canceled, "ann", hash, "right"); err != nil {
		t.Errorf("a cached password was checked again: %v", err)
	}
	for _, other := range []struct {
		user, password string
		hash           []byte
	}{{"ann", "wrong", hash}, {"ann", "right", nil}, {"bob", "right", hash}, {"ann", "right", hash[:20]}} {
		if err := p.Check(canceled, other.user, other.hash, other.password); err != rpctypes.ErrGRPCCanceled {
			t.Errorf("%+v: %v", other, err)
		}
	}
}

// TestPasswords: an unknown user gets the same error as a wrong password.
func TestPasswords(t *testing.T) {
	t.Parallel()
	p := authn.NewPasswords(settings.BcryptCostMin)
	hash, err := p.Hash(t.Context(), "right")
	if err != nil {
		t.Fatal(err)
	}
	for password, hash := range map[string][]byte{"wrong": hash, "right": nil, "": nil} {
		if err := p.Check(t.Context(), "ann", hash, password); !errors.Is(err, auth.ErrAuthFailed) {
			t.Errorf("%q: %v", password, err)
		}
	}
}
