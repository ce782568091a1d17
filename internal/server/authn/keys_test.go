package authn

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/golang-jwt/jwt/v5"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// listedKeys has one letter for each key. Prepare and Refresh add those of the peers.
type listedKeys struct {
	own, atPeers string
	refreshes    int
}

func (k *listedKeys) Valid(*auth.State) (keys [][]byte) {
	for _, letter := range k.own {
		keys = append(keys, []byte{byte(letter)})
	}
	return keys
}

func (k *listedKeys) Prepare(context.Context, *auth.State) { k.own += k.atPeers }
func (k *listedKeys) Refresh(context.Context)              { k.own += k.atPeers; k.refreshes++ }

// tokenTest has a state with the user ann, and a type of tokens. The secret of the type "jwt" is "shared".
type tokenTest struct {
	*testing.T
	signer Signer
	users  *auth.State
}

func withEachSigner(t *testing.T, test func(tokenTest)) {
	file := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(file, []byte("shared"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, option := range []string{"simple", "jwt,sign-method=HS256,ttl=1m,priv-key=" + file} {
		name, _, _ := strings.Cut(option, ",")
		signer, err := NewSigner(option)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(tokenTest{t, signer, usersWith(t, "unused")}) })
		})
	}
}

func (t tokenTest) member(keys *listedKeys) *Tokens {
	ttl := time.Minute
	if !t.signer.UsesClusterKey() {
		ttl = time.Hour // the option of the signer must override it
	}
	m := NewTokens(t.signer, keys, ttl)
	m.RemainingAtPeers = func(context.Context, string) time.Duration { return 0 }
	return m
}

func (t tokenTest) issue(at *Tokens) string {
	t.Helper()
	token, err := at.Issue(t.Context(), t.users, "ann")
	if err != nil {
		t.Fatal(err)
	}
	return token
}

func (t tokenTest) expect(ctx context.Context, what string, at *Tokens, token string, isValid bool) {
	t.Helper()
	seen, err := at.Check(ctx, t.users, token)
	ann := auth.Caller{User: "ann", Revision: t.users.Revision()}
	if isValid && (err != nil || seen.Caller != ann) || !isValid && err != auth.ErrInvalidAuthToken {
		t.Errorf("%s: got %+v, %v", what, seen, err)
	}
}

// withOrigin returns the context of a call with that metadata, from a member or from a client.
func withOrigin(ctx context.Context, o rpcinfo.Origin, isFromMember bool) context.Context {
	var from net.Addr = &net.TCPAddr{}
	if isFromMember {
		from = rpcinfo.MemberAddr{Addr: from}
	}
	return peer.NewContext(metadata.NewIncomingContext(ctx, o.Metadata()), &peer.Peer{Addr: from})
}

// TestWhichKeyVerifiesAToken: it was issued by a member with the keys a and b.
func TestWhichKeyVerifiesAToken(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		token := t.issue(t.member(&listedKeys{own: "ab"}))
		for name, test := range map[string]struct {
			keys      listedKeys
			isValid   bool
			refreshes int
		}{
			"the first":           {listedKeys{own: "a"}, true, 0},
			"a later one":         {listedKeys{own: "ca"}, true, 0},
			"a peer has it":       {listedKeys{own: "c", atPeers: "a"}, true, 1},
			"the issuer's second": {listedKeys{own: "b", atPeers: "c"}, false, 1},
			"no key":              {listedKeys{}, false, 1},
		} {
			m := t.member(&test.keys)
			t.expect(t.Context(), name, m, token, test.isValid)
			t.expect(t.Context(), name+", for no token", m, "words", false)
			if test.keys.refreshes != test.refreshes || (m.KnownUser(token) == "ann") != test.isValid {
				t.Errorf("%s: %d refreshes, and the user is %q", name, test.keys.refreshes, m.KnownUser(token))
			}
		}
	})
}

// TestCachedTokenEndsWithItsKey: at the member that has issued it, and at one that has verified it.
func TestCachedTokenEndsWithItsKey(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		keys := &listedKeys{own: "ab"}
		issuer, other := t.member(keys), t.member(keys)
		token := t.issue(issuer)
		for _, keys.own = range []string{"ab", "ca", "b", ""} {
			for _, m := range []*Tokens{issuer, other} {
				t.expect(t.Context(), "with the keys "+keys.own, m, token, len(keys.own) == 2)
			}
		}
	})
}

func TestIssueNeedsAKey(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		if token, err := t.member(&listedKeys{}).Issue(t.Context(), t.users, "ann"); err != errNoTokenKey {
			t.Errorf("got %q, %v", token, err)
		}
		token := t.issue(t.member(&listedKeys{atPeers: "a"}))
		t.expect(t.Context(), "with a prepared key", t.member(&listedKeys{own: "a"}), token, true)
	})
}

// TestTokenKeepsItsRevision: with a later one, it would outlive a change of the password.
func TestTokenKeepsItsRevision(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		keys := &listedKeys{own: "a"}
		issuer := t.member(keys)
		token := t.issue(issuer)
		later, _ := t.users.Change(&auth.Change{Op: auth.UserAdd, User: "bob"})
		for _, m := range []*Tokens{issuer, t.member(keys)} {
			seen, err := m.Check(t.Context(), later, token)
			if err != nil || seen.Caller.Revision != t.users.Revision() {
				t.Errorf("got %+v, %v", seen, err)
			}
		}
	})
}

// TestOnlyAMemberWaivesTheExpiry: and only for its own call, with a key that is still valid.
func TestOnlyAMemberWaivesTheExpiry(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		keys := &listedKeys{own: "a"}
		m, waives := t.member(keys), rpcinfo.Origin{OwnsExpiry: true}
		token, forwarded := t.issue(m), withOrigin(t.Context(), waives, true)
		time.Sleep(time.Minute)
		t.expect(forwarded, "forwarded", m, token, true)
		t.expect(t.Context(), "afterwards", m, token, false)
		t.expect(withOrigin(t.Context(), rpcinfo.Origin{}, true), "without the waiver", m, token, false)
		t.expect(withOrigin(t.Context(), waives, false), "from a client", m, token, false)
		keys.own = "b"
		t.expect(forwarded, "forwarded, without its key", m, token, false)
	})
}

// TestOnlyASimpleTokenIsExtended: by a use here, or at a peer.
func TestOnlyASimpleTokenIsExtended(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		m, isSimple := t.member(&listedKeys{own: "a"}), t.signer.UsesClusterKey()
		token := t.issue(m)
		time.Sleep(40 * time.Second)
		t.expect(t.Context(), "in time", m, token, true)
		time.Sleep(40 * time.Second)
		t.expect(t.Context(), "after a use", m, token, isSimple)
		time.Sleep(time.Minute)
		t.expect(t.Context(), "unused", m, token, false)
		m.RemainingAtPeers = func(context.Context, string) time.Duration { return time.Second }
		t.expect(t.Context(), "used at a peer", m, token, isSimple)
	})
}

// TestTokensOfOtherIssuers: only the type "jwt" has any.
func TestTokensOfOtherIssuers(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		now := time.Now().Unix()
		for name, test := range map[string]struct {
			method  jwt.SigningMethod
			secret  string
			claims  jwt.MapClaims
			isValid bool
		}{
			"no cluster":      {t.signer.method, "shared", jwt.MapClaims{}, true},
			"this cluster":    {t.signer.method, "shared", jwt.MapClaims{"balsa_cluster": keyName([]byte("a"))}, true},
			"another cluster": {t.signer.method, "shared", jwt.MapClaims{"balsa_cluster": keyName([]byte("b"))}, false},
			"another secret":  {t.signer.method, "other", jwt.MapClaims{"balsa_cluster": keyName([]byte("a"))}, false},
			"another method":  {jwt.SigningMethodHS512, "shared", jwt.MapClaims{}, false},
			"valid from now":  {t.signer.method, "shared", jwt.MapClaims{"nbf": now}, true},
			"not yet valid":   {t.signer.method, "shared", jwt.MapClaims{"nbf": now + 1}, false},
		} {
			test.claims["username"], test.claims["revision"] = "ann", t.users.Revision()
			token, err := jwt.NewWithClaims(test.method, test.claims).SignedString([]byte(test.secret))
			if err != nil {
				t.Fatal(err)
			}
			m := t.member(&listedKeys{own: "a"})
			for range 2 { // the second check finds it in the cache
				t.expect(t.Context(), name, m, token, test.isValid && !t.signer.UsesClusterKey())
			}
		}
	})
}

// TestIssuerVouchesForAToken: a peer whose clock is ahead asks for the remaining time, also before the first use.
func TestIssuerVouchesForAToken(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		m := t.member(&listedKeys{own: "a"})
		token := t.issue(m)
		if m.Remaining(token) != time.Minute || m.Remaining(token+"x") != 0 {
			t.Errorf("it has %v left, and an unknown token %v", m.Remaining(token), m.Remaining(token+"x"))
		}
	})
}

// TestExpiredTokensFreeTheCache: otherwise no later token would be cached, and none be extended by its use.
func TestExpiredTokensFreeTheCache(t *testing.T) {
	withEachSigner(t, func(t tokenTest) {
		m := t.member(&listedKeys{own: "a"})
		m.CacheBytesMax = 1000
		for i := range 10 {
			if token := t.issue(m); m.KnownUser(token) != "ann" || len(m.Cache) != 1 {
				t.Fatalf("after %d tokens, the cache has %d, of %d bytes", i+1, len(m.Cache), m.cacheBytes)
			}
			time.Sleep(2 * time.Minute)
		}
	})
}
