package authn

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"golang.org/x/crypto/bcrypt"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// TestStoredHashIsTooCostly: a check that would take days does not start, unless the server's own cost is as high.
func TestStoredHashIsTooCostly(t *testing.T) {
	hash := []byte("$2a$31$" + strings.Repeat("a", 53))
	left, cancel := context.WithCancel(t.Context())
	cancel()
	err := NewPasswords(bcrypt.MinCost).Check(left, "ann", hash, "any")
	if err == nil || !strings.Contains(err.Error(), "cost 31, and the limit is 16: set a new password") {
		t.Errorf("with the lowest cost: %v", err)
	}
	if err := NewPasswords(bcrypt.MaxCost).Check(left, "ann", hash, "any"); err != rpctypes.ErrGRPCCanceled {
		t.Errorf("with the highest cost: %v", err)
	}
}

// TestCostlyHashesLeaveTheUsualSlots: they run one at a time, while other logins of their address continue.
func TestCostlyHashesLeaveTheUsualSlots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newLoginQueue()
		q.Working = make(chan struct{}, 1)
		started, finish := make(chan struct{}, 3), make(chan struct{})
		for _, user := range []string{"ann", "bob", "cat"} {
			go q.Work(t.Context(), Job{Cost: usualCostMax + 1, IsLogin: true, User: user}, func() {
				started <- struct{}{}
				<-finish
			})
		}
		synctest.Wait()
		err := q.Work(t.Context(), Job{Cost: usualCostMax, IsLogin: true, User: "dan"}, func() {})
		if err != nil || len(started) != 1 {
			t.Errorf("beside %d costly checks: %v", len(started), err)
		}
		close(finish)
		synctest.Wait()
		if len(started) != 3 || len(q.Waiting)+len(q.clients) > 0 {
			t.Errorf("%d costly checks have run, and %d clients are left", len(started), len(q.clients))
		}
	})
}

// TestUsersOfOneAddressTakeTurns: a user that has filled the address's share of the queue delays another by one check.
func TestUsersOfOneAddressTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newLoginQueue()
		q.Working = make(chan struct{}, 1)
		q.Working <- struct{}{}
		served := make(chan string, LoginsWaitingMax)
		login := func(user string) {
			err := q.Work(t.Context(), Job{IsLogin: true, User: user}, func() { served <- user })
			if err != nil && err != rpctypes.ErrGRPCRequestTooManyRequests {
				t.Error(err)
			}
		}
		for range 2 * ClientLoginsMax {
			go login("ann")
		}
		synctest.Wait()
		go login("bob")
		synctest.Wait()
		<-q.Working
		synctest.Wait()
		var order []string
		for len(served) > 0 {
			order = append(order, <-served)
		}
		if at := slices.Index(order, "bob"); at != 1 || len(order) != ClientLoginsMax+1 {
			t.Errorf("bob was number %d of %d", at, len(order))
		}
	})
}

func hashOf(t *testing.T, password string) []byte {
	t.Helper()
	hash, err := NewPasswords(bcrypt.MinCost).Hash(t.Context(), password)
	if err != nil {
		t.Fatal(err)
	}
	return hash
}

// TestWhichLoginSucceeds: ann has logged in with the password "old" before, so that one is cached.
func TestWhichLoginSucceeds(t *testing.T) {
	old, changed, empty := hashOf(t, "old"), hashOf(t, "new"), hashOf(t, "")
	verified := func(hash []byte, isFromMember bool) context.Context {
		return withOrigin(t.Context(), rpcinfo.Origin{PasswordHash: hash}, isFromMember)
	}
	direct := t.Context()
	for name, test := range map[string]struct {
		ctx               context.Context
		hash              []byte
		password          string
		succeeds, isKnown bool
	}{
		"again":                         {direct, old, "old", true, true},
		"a wrong password":              {direct, old, "new", false, false},
		"the password before a change":  {direct, changed, "old", false, false},
		"the password after a change":   {direct, changed, "new", true, true},
		"a deleted user":                {direct, nil, "old", false, false},
		"a user without a password":     {direct, []byte{}, "old", false, false},
		"an invalid hash":               {direct, []byte("old"), "old", false, false},
		"the empty password":            {direct, empty, "", false, false},
		"zero bytes":                    {direct, empty, "\x00\x00", false, false},
		"a member has verified it":      {verified(changed, true), changed, "any", true, false},
		"a client says so":              {verified(changed, false), changed, "any", false, false},
		"verified before a change":      {verified(old, true), changed, "old", false, false},
		"forwarded, for a deleted user": {verified(nil, true), nil, "old", false, false},
		"forwarded, and empty":          {verified(empty, true), empty, "", false, false},
	} {
		p := NewPasswords(bcrypt.MinCost)
		if err := p.Check(direct, "ann", old, "old"); err != nil {
			t.Fatal(err)
		}
		for range 2 { // a failure must not be cached as a success
			err := p.Check(test.ctx, "ann", test.hash, test.password)
			if test.succeeds && err != nil || !test.succeeds && err != auth.ErrAuthFailed {
				t.Errorf("%s: got %v", name, err)
			}
		}
		if p.IsKnown("ann", test.hash, test.password) != test.isKnown || p.IsKnown("bob", test.hash, test.password) {
			t.Errorf("%s: the cache is %v", name, p.cache)
		}
	}
}

// TestDummyHashMatchesNoUser: even if a password were found for it.
func TestDummyHashMatchesNoUser(t *testing.T) {
	p := NewPasswords(bcrypt.MinCost)
	checks := 0
	p.dummyHash = func() []byte { checks++; return hashOf(t, "found") }
	if err := p.Check(t.Context(), "nobody", nil, "found"); err != auth.ErrAuthFailed || checks != 1 {
		t.Errorf("got %v after %d checks", err, checks)
	}
}

func TestEmptyPasswordsAndHashes(t *testing.T) {
	zeros := strings.Repeat("\x00", bcryptKeyBytes)
	for password, want := range map[string]bool{
		"": true, "\x00": true, zeros + "a": true, zeros[1:] + "a": false, "a": false, " ": false,
	} {
		if IsEmptyPassword(password) != want {
			t.Errorf("%q is empty: %t", password, !want)
		}
	}
	p := NewPasswords(bcrypt.MinCost)
	for hash, want := range map[string]bool{
		"": true, string(hashOf(t, "")): true, string(hashOf(t, "a")): false, "invalid": false,
	} {
		if got, err := p.IsEmptyHash(t.Context(), []byte(hash)); got != want || err != nil {
			t.Errorf("%q: got %t, %v", hash, got, err)
		}
	}
	left, cancel := context.WithCancel(t.Context())
	cancel()
	for cost, isRejected := range map[string]bool{"16": false, "17": true} {
		_, err := p.IsEmptyHash(left, []byte("$2a$"+cost+"$"+strings.Repeat("a", 53)))
		if err == nil || (err != rpctypes.ErrGRPCCanceled) != isRejected {
			t.Errorf("with the cost %s: %v", cost, err)
		}
	}
	if hash, err := p.Hash(left, "a"); err == nil {
		t.Errorf("a canceled call has the hash %q", hash)
	}
	if hash, err := p.Hash(t.Context(), zeros+"a"); err == nil {
		t.Errorf("a password that is too long has the hash %q", hash)
	}
}
