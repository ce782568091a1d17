package authn

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"strings"
	"sync"

	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// cachedPasswordsMax bounds the cache of verified passwords. A full cache is cleared.
const cachedPasswordsMax = 1 << 14

// Passwords checks and hashes passwords.
type Passwords struct {
	loginQueue
	Cost int
	// dummyHash returns a hash that matches no password. It is checked for unknown users, so that the response time
	// does not reveal which users exist.
	dummyHash func() []byte
	Failed    failedLogins

	secret []byte // HMAC key, random per process

	mu    sync.Mutex
	cache map[string]cachedPassword // by user
}

// cachedPassword is a password that was verified. Thousands of clients may log in with it at once after a restart, and
// only the first pays for bcrypt.
type cachedPassword struct {
	hash string // the bcrypt hash that it was verified against
	sum  []byte // HMAC of the password with this process's secret
}

func NewPasswords(cost int) *Passwords {
	secret := make([]byte, sha256.Size)
	rand.Read(secret) // never fails
	return &Passwords{
		loginQueue: newLoginQueue(), Cost: cost, secret: secret, cache: map[string]cachedPassword{},
		dummyHash: sync.OnceValue(func() []byte {
			hash, _ := bcrypt.GenerateFromPassword([]byte(rand.Text()), cost) // withDefaults has validated the cost
			return hash
		}),
	}
}

// importedCostMax is the highest cost of a hash that is accepted, unless the server's own is higher: about 4 s, which
// is most of a client's usual timeout.
const importedCostMax = 16

// costOf returns the cost of a hash, or an error for the client if a check would take too long. An invalid hash fails
// its check at once, and gets the server's cost.
func (p *Passwords) costOf(hash []byte) (int, error) {
	cost, err := bcrypt.Cost(hash)
	if err != nil {
		return p.Cost, nil
	}
	if limit := max(p.Cost, importedCostMax); cost > limit {
		return 0, status.Errorf(codes.FailedPrecondition, "balsa: the password's hash has the bcrypt cost %d, and the "+
			"limit is %d: set a new password or a hash of a lower cost, or raise --bcrypt-cost", cost, limit)
	}
	return cost, nil
}

// Hash returns the bcrypt hash of a new password.
func (p *Passwords) Hash(ctx context.Context, password string) (hash []byte, err error) {
	generate := func() { hash, err = bcrypt.GenerateFromPassword([]byte(password), p.Cost) }
	if err := p.Work(ctx, Job{Cost: p.Cost}, generate); err != nil {
		return nil, err
	}
	return hash, err
}

// bcryptKeyBytes is how much of a password bcrypt reads.
const bcryptKeyBytes = 72

// IsEmptyPassword reports whether a password has the same hashes as the empty one. bcrypt appends a zero byte to a
// password and repeats the result, so it cannot tell zero bytes from none.
func IsEmptyPassword(password string) bool {
	return strings.Trim(password[:min(len(password), bcryptKeyBytes)], "\x00") == ""
}

// IsEmptyHash reports whether a hash is missing, or is one of the empty password. It rejects one that is too costly.
func (p *Passwords) IsEmptyHash(ctx context.Context, hash []byte) (isEmpty bool, err error) {
	if len(hash) == 0 {
		return true, nil
	}
	cost, err := p.costOf(hash)
	if err != nil {
		return false, err
	}
	err = p.Work(ctx, Job{Cost: cost}, func() { isEmpty = bcrypt.CompareHashAndPassword(hash, nil) == nil })
	return isEmpty, err
}

// Check returns auth.ErrAuthFailed unless password matches hash, which is nil if the user does not exist.
func (p *Passwords) Check(ctx context.Context, user string, hash []byte, password string) error {
	if IsEmptyPassword(password) { // etcd and older releases have stored hashes of it
		return auth.ErrAuthFailed
	}
	presented := p.present(hash, password)
	origin, _ := rpcinfo.OriginOf(ctx)
	//mutant:true 2 forwarded-login-with-an-old-password
	isKnownAtOrigin := len(hash) > 0 && bytes.Equal(origin.PasswordHash, hash)
	if isKnownAtOrigin || p.isCached(user, presented) {
		return nil
	}
	cost, err := p.costOf(hash)
	if err != nil {
		return err
	}
	valid := false
	if err := p.Work(ctx, Job{Cost: cost, IsLogin: true, User: user}, func() {
		if valid = p.isCached(user, presented); valid { // another login verified it during the wait
			return
		}
		against := hash
		if against == nil {
			against = p.dummyHash()
		}
		valid = bcrypt.CompareHashAndPassword(against, []byte(password)) == nil && hash != nil
		if valid {
			p.remember(user, presented) // within the slot, so that the user's next login finds it
		}
	}); err != nil {
		return err
	}
	if !valid {
		return auth.ErrAuthFailed
	}
	return nil
}

func (p *Passwords) remember(user string, verified cachedPassword) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.cache) >= cachedPasswordsMax {
		clear(p.cache)
	}
	p.cache[user] = verified
}

// IsKnown reports whether Check would accept the password without hashing it.
func (p *Passwords) IsKnown(user string, hash []byte, password string) bool {
	return p.isCached(user, p.present(hash, password))
}

func (p *Passwords) present(hash []byte, password string) cachedPassword {
	sum := hmac.New(sha256.New, p.secret)
	sum.Write([]byte(password))
	return cachedPassword{string(hash), sum.Sum(nil)}
}

// isCached reports whether the password has already been verified against this hash.
func (p *Passwords) isCached(user string, presented cachedPassword) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.cache[user]
	return ok && known.hash == presented.hash && hmac.Equal(known.sum, presented.sum)
}
