package server

import (
	"bytes"
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/auth"
	"github.com/golang-jwt/jwt/v5"
)

// Clients log in once, and then show a token with each call. A token is signed (RFC 7519), and every member can check
// the signature. So it is good at all members, also after they have started again, and a login writes nothing.
//
// With TokenOptions "simple" the key is part of what the cluster stores, and a token ends when it was not used for
// AuthTokenTTL, as in etcd. With "jwt" the key comes from files, and a token ends at the time that it names.

const (
	// seenTokensMax is how many tokens a member remembers. It takes longer to check the signature of the others.
	seenTokensMax = 1 << 16
	// seenTokenBytesMax is how long a token may be that is remembered.
	seenTokenBytesMax = 4 << 10
)

// tokens makes and checks tokens.
type tokens struct {
	signer signer
	ttl    time.Duration
	// elsewhere returns for how long a token counts at another member, where it may have been used since.
	elsewhere func(ctx context.Context, token string) time.Duration
	asking    chan struct{} // holds an element for each token that other members are asked about

	mu    sync.RWMutex
	seen  map[string]*seenToken // whose signature was good
	swept time.Time
}

// seenToken is a token whose signature was good.
type seenToken struct {
	caller auth.Caller
	key    []byte // the cluster's when the signature was checked; nil if another one counts
	until  atomic.Int64
}

func newTokens(s signer, ttl time.Duration) *tokens {
	if s.ttl != 0 {
		ttl = s.ttl
	}
	return &tokens{signer: s, ttl: ttl, asking: make(chan struct{}, tokenAsksMax), seen: map[string]*seenToken{}}
}

// claims is what a token says. The names are those of etcd's, so that whoever signs tokens for etcd can do it here.
type claims struct {
	User     string  `json:"username"`
	Revision float64 `json:"revision"`
	jwt.RegisteredClaims
}

// issue returns a new token for a user who has proved at the revision of a to be this user.
func (t *tokens) issue(a *auth.State, user string) (string, error) {
	key, err := t.signer.signingKey(a)
	if err != nil {
		return "", err
	}
	ends := jwt.NewNumericDate(time.Now().Add(t.ttl))
	says := claims{user, float64(a.Revision()), jwt.RegisteredClaims{ExpiresAt: ends}}
	token, err := jwt.NewWithClaims(t.signer.method, says).SignedString(key)
	if err != nil {
		return "", err
	}
	// Members whose clocks are wrong ask this one: see check.
	seen := &seenToken{caller: auth.Caller{User: user, Revision: a.Revision()}, key: t.signer.clusterKey(a)}
	seen.endsAt(ends.Time)
	t.remember(token, seen, time.Now())
	return token, nil
}

// check returns whose token it is, or an error if it does not count.
func (t *tokens) check(ctx context.Context, a *auth.State, token string) (*seenToken, error) {
	now := time.Now()
	t.mu.RLock()
	seen := t.seen[token]
	t.mu.RUnlock()
	if seen == nil || !bytes.Equal(seen.key, t.signer.clusterKey(a)) {
		var err error
		if seen, err = t.read(a, token); err != nil {
			return nil, auth.ErrInvalidAuthToken
		}
		defer t.remember(token, seen, now)
	}
	if !seen.counts(now) && t.signer.ofCluster() {
		seen.endsAt(now.Add(t.elsewhere(ctx, token)))
	}
	if !seen.counts(now) {
		return nil, auth.ErrInvalidAuthToken
	}
	t.used(seen)
	return seen, nil
}

// never is in 2242. Nanoseconds since 1970 overflow 20 years later, and a token that ends then would have ended.
var never = time.Unix(1<<33, 0)

func (s *seenToken) endsAt(t time.Time) {
	switch {
	case t.After(never):
		t = never
	case t.Before(time.Unix(0, 0)):
		t = time.Unix(0, 0)
	}
	s.until.Store(t.UnixNano())
}

func (s *seenToken) counts(now time.Time) bool { return s.until.Load() > now.UnixNano() }

// used prolongs a token of the cluster, because somebody has used it.
func (t *tokens) used(seen *seenToken) {
	if seen != nil && t.signer.ofCluster() {
		seen.endsAt(time.Now().Add(t.ttl))
	}
}

// read verifies the signature and nbf, and returns what the token says. Like etcd, it ignores iat.
func (t *tokens) read(a *auth.State, token string) (*seenToken, error) {
	var says claims
	_, err := jwt.ParseWithClaims(token, &says, func(*jwt.Token) (any, error) { return t.signer.checkingKey(a) },
		jwt.WithValidMethods([]string{t.signer.method.Alg()}), jwt.WithoutClaimsValidation())
	if err != nil {
		return nil, err
	}
	if says.NotBefore != nil && time.Now().Before(says.NotBefore.Time) {
		return nil, jwt.ErrTokenNotValidYet
	}
	seen := &seenToken{
		caller: auth.Caller{User: says.User, Revision: uint64(max(0, says.Revision))}, key: t.signer.clusterKey(a),
	}
	ends := never // a token that somebody else has signed may have no end
	if says.ExpiresAt != nil {
		ends = says.ExpiresAt.Time
	}
	seen.endsAt(ends)
	return seen, nil
}

func (t *tokens) remember(token string, seen *seenToken, now time.Time) {
	if len(token) > seenTokenBytesMax || !seen.counts(now) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if age := now.Sub(t.swept); age > t.ttl || len(t.seen) >= seenTokensMax && age > time.Second {
		t.swept = now
		for token, seen := range t.seen {
			if !seen.counts(now) {
				delete(t.seen, token)
			}
		}
	}
	if len(t.seen) < seenTokensMax {
		t.seen[token] = seen
	}
}

// left returns for how long a token counts here because it was used here.
func (t *tokens) left(token string) time.Duration {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if seen := t.seen[token]; seen != nil {
		return max(0, time.Until(time.Unix(0, seen.until.Load())))
	}
	return 0
}
