// Package authn authenticates clients. It issues and verifies tokens, checks passwords with bounded CPU use, and keeps
// the resulting identity in the call's context.
package authn

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Clients log in once, and then send a token with each call. A token is a signed JWT (RFC 7519) that every member can
// verify. It is therefore valid at all members and across restarts, and a login writes nothing.
//
// With the token type "simple" one of the cluster's Keys signs it, and it expires when it has been unused for
// AuthTokenTTL, as in etcd. With "jwt" the key comes from files, and a token expires at the time in its claims. Two
// clusters may share those files, and even their ID, so such a token names one of the cluster's Keys in a claim.

const (
	// cachedTokensMax bounds the token cache. An uncached token costs a signature check on every use.
	cachedTokensMax = 1 << 16
	// cachedTokenBytesMax is the length above which a token is not cached.
	cachedTokenBytesMax = 4 << 10
	// cacheEntryBytes is the memory of a cached token without its text and its user's name.
	cacheEntryBytes = 128
)

// Keys are secrets that only the members of one cluster have.
type Keys interface {
	// Valid returns the keys that this member accepts. The first is for new tokens.
	Valid(a *auth.State) [][]byte
	// Prepare makes sure that there is a key for new tokens, and that the reachable members have it.
	Prepare(ctx context.Context, a *auth.State)
	// Refresh gets the keys of the reachable members.
	Refresh(ctx context.Context)
}

// Tokens issues and verifies tokens.
type Tokens struct {
	Signer Signer
	Keys   Keys
	TTL    time.Duration
	// RemainingAtPeers returns a token's remaining lifetime at the other members, where it may have been used since.
	RemainingAtPeers func(ctx context.Context, token string) time.Duration
	PeerLookups      chan struct{} // a semaphore for calls of RemainingAtPeers
	CacheBytesMax    int64         // bounds the cache besides cachedTokensMax

	mu         sync.RWMutex
	Cache      map[string]*cachedToken // tokens with a verified signature
	cacheBytes int64
	swept      time.Time
}

// cachedToken is a token with a verified signature.
type cachedToken struct {
	Caller auth.Caller
	Key    []byte // the one of Keys that it belongs to; nil for a token of an external issuer
	Expiry atomic.Int64
}

func NewTokens(s Signer, keys Keys, ttl time.Duration) *Tokens {
	if s.ttl != 0 {
		ttl = s.ttl
	}
	return &Tokens{Signer: s, Keys: keys, TTL: ttl, PeerLookups: make(chan struct{}, peerLookupsMax),
		Cache: map[string]*cachedToken{}, CacheBytesMax: math.MaxInt64}
}

// claims are the contents of a token. They have etcd's names, so that external token issuers for etcd work unchanged.
type claims struct {
	User     string  `json:"username"`
	Revision float64 `json:"revision"`
	// Cluster is a keyName. Simple tokens and those of external issuers have none.
	Cluster string `json:"balsa_cluster,omitempty"`
	jwt.RegisteredClaims
}

// keyName identifies one of the cluster's Keys without revealing it.
func keyName(key []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte("balsa_cluster"))
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil)[:16])
}

// Issue returns a new token for a user who authenticated at the revision of a.
func (t *Tokens) Issue(ctx context.Context, a *auth.State, user string) (string, error) {
	if !t.Signer.UsesClusterKey() && t.Signer.sign == nil {
		return "", errVerifyOnly
	}
	t.Keys.Prepare(ctx, a)
	keys := t.Keys.Valid(a)
	if len(keys) == 0 {
		return "", errNoTokenKey
	}
	expiry := jwt.NewNumericDate(time.Now().Add(t.TTL))
	payload := claims{User: user, Revision: float64(a.Revision())}
	payload.ExpiresAt = expiry
	var key any = keys[0]
	if !t.Signer.UsesClusterKey() {
		key, payload.Cluster = t.Signer.sign, keyName(keys[0])
	}
	token, err := jwt.NewWithClaims(t.Signer.method, payload).SignedString(key)
	if err != nil {
		return "", err
	}
	// Members with a wrong clock rely on this entry: see Check.
	cached := &cachedToken{Caller: auth.Caller{User: user, Revision: a.Revision()}, Key: keys[0]}
	cached.SetExpiry(expiry.Time)
	t.addToCache(token, cached, time.Now())
	return token, nil
}

// Check verifies a token and returns its user, or an error if it is invalid or has expired.
func (t *Tokens) Check(ctx context.Context, a *auth.State, token string) (*cachedToken, error) {
	now := time.Now()
	t.mu.RLock()
	cached := t.Cache[token]
	t.mu.RUnlock()
	if cached == nil || !t.HasValidKey(a, cached) {
		var err error
		if cached, err = t.parse(a, token); err == errUnknownKey { // another member may have just created it
			t.Keys.Refresh(ctx)
			cached, err = t.parse(a, token)
		}
		if err != nil {
			return nil, auth.ErrInvalidAuthToken
		}
		defer t.addToCache(token, cached, now)
	}
	if !cached.Valid(now) && originOwnsExpiry(ctx) {
		return cached, nil // without Touch, which would revive the token for other calls
	}
	if !cached.Valid(now) && t.Signer.UsesClusterKey() {
		cached.SetExpiry(now.Add(t.RemainingAtPeers(ctx, token)))
	}
	if !cached.Valid(now) {
		return nil, auth.ErrInvalidAuthToken
	}
	t.Touch(cached)
	return cached, nil
}

// HasValidKey reports whether the key that a token was verified with is still valid.
func (t *Tokens) HasValidKey(a *auth.State, cached *cachedToken) bool {
	isOwn := func(key []byte) bool { return bytes.Equal(key, cached.Key) }
	return cached.Key == nil || slices.ContainsFunc(t.Keys.Valid(a), isOwn)
}

// KnownUser returns the user of a token whose signature this member has verified, or "". The token may have expired.
func (t *Tokens) KnownUser(token string) string {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if cached := t.Cache[token]; cached != nil {
		return cached.Caller.User
	}
	return ""
}

func originOwnsExpiry(ctx context.Context) bool {
	origin, _ := rpcinfo.OriginOf(ctx)
	return origin.OwnsExpiry
}

// never is in 2242. Unix nanoseconds overflow 20 years later, which would make such a token look expired.
var never = time.Unix(1<<33, 0)

func (s *cachedToken) SetExpiry(t time.Time) {
	switch {
	case t.After(never):
		t = never
	case t.Before(time.Unix(0, 0)):
		t = time.Unix(0, 0)
	}
	s.Expiry.Store(t.UnixNano())
}

func (s *cachedToken) Valid(now time.Time) bool { return s.Expiry.Load() > now.UnixNano() }

// Touch extends the lifetime of a simple token after a use.
func (t *Tokens) Touch(cached *cachedToken) {
	if cached != nil && t.Signer.UsesClusterKey() {
		cached.SetExpiry(time.Now().Add(t.TTL))
	}
}

var errUnknownKey = errors.New("the token belongs to none of the cluster's keys")

// verify checks the signature, fills payload, and returns cachedToken.Key.
func (t *Tokens) verify(a *auth.State, token string, payload *claims) ([]byte, error) {
	parser := jwt.NewParser(jwt.WithValidMethods([]string{t.Signer.method.Alg()}), jwt.WithoutClaimsValidation())
	verifyWith := func(key any) error {
		_, err := parser.ParseWithClaims(token, payload, func(*jwt.Token) (any, error) { return key, nil })
		return err
	}
	belongsTo := func(key []byte) bool { return verifyWith(key) == nil }
	if t.Signer.UsesClusterKey() {
		if _, _, err := parser.ParseUnverified(token, payload); err != nil { // no other member has a key for it
			return nil, err
		}
	} else {
		if err := verifyWith(t.Signer.verify); err != nil || payload.Cluster == "" {
			return nil, err
		}
		belongsTo = func(key []byte) bool { return keyName(key) == payload.Cluster }
	}
	for _, key := range t.Keys.Valid(a) {
		if belongsTo(key) {
			return key, nil
		}
	}
	return nil, errUnknownKey
}

// parse verifies the signature and nbf, and returns the token's user and expiry. Like etcd, it ignores iat.
func (t *Tokens) parse(a *auth.State, token string) (*cachedToken, error) {
	var payload claims
	key, err := t.verify(a, token, &payload)
	if err != nil {
		return nil, err
	}
	if payload.NotBefore != nil && time.Now().Before(payload.NotBefore.Time) {
		return nil, jwt.ErrTokenNotValidYet
	}
	cached := &cachedToken{
		Caller: auth.Caller{User: payload.User, Revision: uint64(max(0, payload.Revision))},
		Key:    key,
	}
	expiry := never // a token from an external issuer may have no expiry
	if payload.ExpiresAt != nil {
		expiry = payload.ExpiresAt.Time
	}
	cached.SetExpiry(expiry)
	return cached, nil
}

func (t *Tokens) addToCache(token string, cached *cachedToken, now time.Time) {
	if len(token) > cachedTokenBytesMax || !cached.Valid(now) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	bytes := cached.bytes(token)
	isFull := func() bool { return len(t.Cache) >= cachedTokensMax || t.cacheBytes+bytes > t.CacheBytesMax }
	if age := now.Sub(t.swept); age > t.TTL || isFull() && age > time.Second {
		t.swept = now
		for token, cached := range t.Cache {
			if !cached.Valid(now) {
				delete(t.Cache, token)
				t.cacheBytes -= cached.bytes(token)
			}
		}
	}
	if isFull() {
		return
	}
	if t.Cache[token] == nil {
		t.cacheBytes += bytes
	}
	t.Cache[token] = cached
}

func (s *cachedToken) bytes(token string) int64 {
	return int64(cacheEntryBytes + len(token) + len(s.Caller.User))
}

// Remaining returns a token's remaining lifetime according to this member's cache.
func (t *Tokens) Remaining(token string) time.Duration {
	t.mu.RLock()
	defer t.mu.RUnlock()
	if cached := t.Cache[token]; cached != nil {
		return max(0, time.Until(time.Unix(0, cached.Expiry.Load())))
	}
	return 0
}

// A simple token stays valid while it is used at any member. A member that has not seen the use queries the others
// once, and caches the result.

const (
	// PeerLookupTimeout is how long the other members may take to respond.
	PeerLookupTimeout = time.Second
	// peerLookupsMax bounds the concurrent lookups. A token beyond that is treated as expired.
	peerLookupsMax = 64
)
