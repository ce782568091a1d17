package server

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"sync"

	"github.com/balsa-raft/balsa/auth"
	"github.com/balsa-raft/balsa/internal/ratelog"
	"golang.org/x/crypto/bcrypt"
)

// knownPasswordsMax is how many users' passwords a member remembers to have checked.
const knownPasswordsMax = 1 << 14

// passwords checks and hashes passwords.
type passwords struct {
	loginTurns
	cost int
	// unknown has a hash that no password fits. It is checked for users that do not exist, so that the time of an
	// answer does not tell who does.
	unknown func() []byte
	failed  failedLogins
	empty   ratelog.Limiter // logins with an empty password

	secret []byte // of this process

	mu    sync.Mutex
	known map[string]knownPassword // by user
}

// knownPassword is a password that was right. Thousands of clients may log in with it at once after a restart, and
// only the first one takes a processor's time.
type knownPassword struct {
	hash string // bcrypt's, at that time
	sum  []byte // of the password, which only this process can make
}

func newPasswords(cost int) *passwords {
	secret := make([]byte, sha256.Size)
	rand.Read(secret) // never fails
	return &passwords{
		loginTurns: newLoginTurns(), cost: cost, secret: secret, known: map[string]knownPassword{},
		unknown: sync.OnceValue(func() []byte {
			hash, _ := bcrypt.GenerateFromPassword([]byte(rand.Text()), cost) // withDefaults has checked the cost
			return hash
		}),
	}
}

// hash returns bcrypt's hash of a new password.
func (p *passwords) hash(ctx context.Context, password string) (hash []byte, err error) {
	if err := p.work(ctx, func() { hash, err = bcrypt.GenerateFromPassword([]byte(password), p.cost) }); err != nil {
		return nil, err
	}
	return hash, err
}

// check returns auth.ErrAuthFailed unless it is the user's password. hash is nil if there is no such user.
func (p *passwords) check(ctx context.Context, user string, hash []byte, password string) error {
	sum := hmac.New(sha256.New, p.secret)
	sum.Write([]byte(password))
	shown := knownPassword{string(hash), sum.Sum(nil)}
	if p.knows(user, shown) {
		return nil
	}
	right := false
	if err := p.work(ctx, func() {
		if right = p.knows(user, shown); right { // others have logged in with it while this one has waited
			return
		}
		against := hash
		if against == nil {
			against = p.unknown()
		}
		right = bcrypt.CompareHashAndPassword(against, []byte(password)) == nil && hash != nil
	}); err != nil {
		return err
	}
	if !right {
		return auth.ErrAuthFailed
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(p.known) >= knownPasswordsMax {
		clear(p.known)
	}
	p.known[user] = shown
	return nil
}

// knows reports whether the password was right a moment ago.
func (p *passwords) knows(user string, shown knownPassword) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	known, ok := p.known[user]
	return ok && known.hash == shown.hash && hmac.Equal(known.sum, shown.sum)
}
