package authn

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/store/auth"
	"github.com/golang-jwt/jwt/v5"
)

// usersWith returns an auth state with the given token key.
func usersWith(t testing.TB, key string) *auth.State {
	t.Helper()
	a := auth.New()
	for _, c := range []auth.Change{
		{Op: auth.SetTokenKey, Key: []byte(key)}, {Op: auth.UserAdd, User: auth.Root}, {Op: auth.UserAdd, User: "ann"},
		{Op: auth.UserGrantRole, User: auth.Root, Role: auth.Root}, {Op: auth.Enable},
	} {
		var err error
		if a, err = a.Change(&c); err != nil {
			t.Fatal(err)
		}
	}
	return a
}

// stateKeys gives each state of usersWith its own key, as if it were another cluster's.
type stateKeys struct{}

func (stateKeys) Valid(a *auth.State) [][]byte         { return [][]byte{a.TokenKey()} }
func (stateKeys) Prepare(context.Context, *auth.State) {}
func (stateKeys) Refresh(context.Context)              {}

// member returns the Tokens of another member, which looks up tokens at this one.
func (t *Tokens) member() *Tokens {
	other := NewTokens(t.Signer, t.Keys, t.TTL)
	other.RemainingAtPeers = func(_ context.Context, token string) time.Duration { return t.Remaining(token) }
	return other
}

// TestTokens: a simple token stays valid for as long as it is used at any member.
func TestTokens(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		simple, err := NewSigner("simple")
		if err != nil {
			t.Fatal(err)
		}
		a := usersWith(t, "key")
		first := NewTokens(simple, stateKeys{}, 5*time.Minute).member()
		second := first.member()
		token, err := first.Issue(t.Context(), a, "ann")
		if err != nil {
			t.Fatal(err)
		}
		try := func(when string, at *Tokens, a *auth.State, token string, want error) {
			t.Helper()
			seen, err := at.Check(t.Context(), a, token)
			if err != want || err == nil && seen.Caller != (auth.Caller{User: "ann", Revision: a.Revision()}) {
				t.Errorf("%s: %+v, %v, want %v", when, seen, err, want)
			}
		}
		for range 3 {
			time.Sleep(4 * time.Minute)
			try("in use", first, a, token, nil)
		}
		try("in use at another member", second, a, token, nil)
		for range 3 {
			time.Sleep(4 * time.Minute)
			try("in use at the first member", first, a, token, nil)
		}
		try("in use at another member again", second, a, token, nil)
		time.Sleep(5*time.Minute + 1)
		try("not used for long", second, a, token, auth.ErrInvalidAuthToken)
		try("not used for long", first.member(), a, token, auth.ErrInvalidAuthToken)

		token, err = first.Issue(t.Context(), a, "ann")
		if err != nil {
			t.Fatal(err)
		}
		try("new", NewTokens(simple, stateKeys{}, 5*time.Minute), a, token, nil) // without peers to query
		for _, bad := range []string{"", "x", token[1:], token + "x", token[:len(token)-8] + "AAAAAAAA"} {
			try(fmt.Sprintf("%.10q...", bad), first, a, bad, auth.ErrInvalidAuthToken)
		}
		for _, key := range []string{"other", "k"} {
			try("of another cluster", first, usersWith(t, key), token, auth.ErrInvalidAuthToken)
		}
	})
}

// TestTokenCacheIsBoundedInBytes: long tokens fill the cache sooner, and stay valid.
func TestTokenCacheIsBoundedInBytes(t *testing.T) {
	simple, _ := NewSigner("")
	a := usersWith(t, "key")
	tokens := NewTokens(simple, stateKeys{}, time.Minute)
	tokens.CacheBytesMax = 10_000
	for i := range 20 {
		token, err := tokens.Issue(t.Context(), a, fmt.Sprintf("%01000d", i))
		if err == nil {
			_, err = tokens.Check(t.Context(), a, token)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if n := len(tokens.Cache); n != 3 {
		t.Errorf("%d tokens are cached", n)
	}
}

// TestTokensAreBounded: the token cache is bounded, and uncached tokens are verified by their signature.
func TestTokensAreBounded(t *testing.T) {
	simple, _ := NewSigner("")
	a := usersWith(t, "key")
	tokens := NewTokens(simple, stateKeys{}, time.Minute)
	now := time.Now()
	for i := range cachedTokensMax {
		seen := &cachedToken{}
		seen.Expiry.Store(now.Add(time.Minute).UnixNano())
		tokens.Cache[fmt.Sprint(i)] = seen
	}
	token, err := tokens.Issue(t.Context(), a, "ann")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tokens.Check(t.Context(), a, token); err != nil || len(tokens.Cache) != cachedTokensMax {
		t.Errorf("%v, %d tokens", err, len(tokens.Cache))
	}
	for _, seen := range tokens.Cache {
		seen.Expiry.Store(now.Add(-1).UnixNano())
	}
	tokens.swept = now.Add(-2 * time.Second)
	if _, err := tokens.Check(t.Context(), a, token); err != nil || len(tokens.Cache) != 1 {
		t.Errorf("%v, %d tokens after the others have expired", err, len(tokens.Cache))
	}
}

// TestSignedTokens: members with the same key pair accept each other's tokens.
func TestSignedTokens(t *testing.T) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	private, err := x509.MarshalPKCS8PrivateKey(key)
	if err != nil {
		t.Fatal(err)
	}
	public, err := x509.MarshalPKIXPublicKey(key.Public())
	if err != nil {
		t.Fatal(err)
	}
	write := func(name, kind string, der []byte) string {
		name = filepath.Join(t.TempDir(), name)
		if err := os.WriteFile(name, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}), 0o600); err != nil {
			t.Fatal(err)
		}
		return name
	}
	privateFile, publicFile := write("private", "PRIVATE KEY", private), write("public", "PUBLIC KEY", public)
	open := func(option string) *Tokens {
		s, err := NewSigner(option)
		if err != nil {
			t.Fatal(err)
		}
		return NewTokens(s, stateKeys{}, time.Hour)
	}
	makes := open("jwt,sign-method=ES256,ttl=1m,priv-key=" + privateFile + ",pub-key=" + publicFile)
	checks := open("jwt,sign-method=ES256,pub-key=" + publicFile)
	a := usersWith(t, "key")
	token, err := makes.Issue(t.Context(), a, "ann")
	if err != nil {
		t.Fatal(err)
	}
	if seen, err := checks.Check(t.Context(), a, token); err != nil || seen.Caller.User != "ann" {
		t.Errorf("%+v, %v", seen, err)
	}
	for _, at := range []*Tokens{makes, checks} {
		if _, err := at.Check(t.Context(), usersWith(t, "other"), token); err != auth.ErrInvalidAuthToken {
			t.Errorf("at another cluster with the same key files: %v", err)
		}
	}
	if _, err := checks.Issue(t.Context(), a, "ann"); err != errVerifyOnly {
		t.Errorf("a member without the private key issued a token: %v", err)
	}
	shared := open("jwt,sign-method=HS256,priv-key=" + publicFile)
	forged, err := shared.Issue(t.Context(), a, auth.Root)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := checks.Check(t.Context(), a, forged); err == nil {
		t.Error("a token signed with the public key was accepted")
	}
	for _, bad := range []string{
		"jwt", "jwt,sign-method=none,priv-key=" + privateFile, "jwt,sign-method=RS256,priv-key=" + privateFile,
		"jwt,sign-method=ES256,priv-key=" + publicFile, "jwt,sign-method=ES256,priv-key=" + privateFile + ",ttl=soon",
		"jwt,sign-method=ES256,priv-key=/none", "jwt,sign-method=ES256,key=" + privateFile, "jwt,sign-method",
	} {
		if err := CheckAuthToken(bad); err == nil {
			t.Errorf("%q is accepted", bad)
		}
	}
}

// TestTokensThatNeverEnd: token issuers express "never expires" in several ways.
func TestTokensThatNeverEnd(t *testing.T) {
	key := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(key, []byte("shared"), 0o600); err != nil {
		t.Fatal(err)
	}
	signer, err := NewSigner("jwt,sign-method=HS256,ttl=2562047h,priv-key=" + key)
	if err != nil {
		t.Fatal(err)
	}
	a, tokens := usersWith(t, "key"), NewTokens(signer, stateKeys{}, time.Hour)
	for exp, want := range map[any]error{
		nil: nil, int64(253402300799): nil, int64(1) << 40: nil,
		1: auth.ErrInvalidAuthToken, int64(-1) << 34: auth.ErrInvalidAuthToken,
	} {
		says := jwt.MapClaims{"username": "ann", "revision": a.Revision()}
		if exp != nil {
			says["exp"] = exp
		}
		token, err := jwt.NewWithClaims(signer.method, says).SignedString([]byte("shared"))
		if err != nil {
			t.Fatal(err)
		}
		if _, err := tokens.Check(t.Context(), a, token); err != want {
			t.Errorf("exp %v: %v, want %v", exp, err, want)
		}
	}
	token, err := tokens.Issue(t.Context(), a, "ann")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tokens.Check(t.Context(), a, token); err != nil {
		t.Errorf("a token with the longest time to live: %v", err)
	}
}

// FuzzTokens: an arbitrary token authenticates no user, and does no harm.
func FuzzTokens(f *testing.F) {
	simple, _ := NewSigner("")
	a := usersWith(f, "key")
	tokens := NewTokens(simple, stateKeys{}, time.Minute).member()
	f.Add("eyJhbGciOiJub25lIn0.eyJ1c2VybmFtZSI6InJvb3QiLCJyZXZpc2lvbiI6OX0.")
	f.Add("abcdefghijklmnop.12")
	f.Fuzz(func(t *testing.T, token string) {
		if seen, err := tokens.Check(t.Context(), a, token); err == nil {
			t.Errorf("%q is a token of %+v", token, seen.Caller)
		}
	})
}
