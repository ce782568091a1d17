package access

import (
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// Secret keys tie a token to the cluster that has issued it. They are not replicated state, so no log, snapshot, backup
// or recording has them, and a login proposes nothing. Each member has them in a file, which a copy of its data
// directory ignores: see TokenKeysOwner.
//
// The members need no agreement. One that has no key at a login creates one, and they exchange their sets of keys and
// keep the union. Usually that is a single key.

// ringReads is what the package needs of reads.Barrier.
// readBarrier is a *reads.Barrier.
type readBarrier interface {
	AwaitReadable(ctx context.Context, serializable bool) error
}

// Ring implements authn.Keys. It is safe for concurrent use.
type Ring struct {
	*part.Base
	Reads readBarrier

	held atomic.Pointer[keySet] // changes under mu

	wake chan struct{}
	mu   sync.Mutex
	next chan struct{} // closed at the end of the next round

	// Owned by Run.
	saved      *keySet
	saveFailed bool
	confirmed  membersView // the last one in which all peers had the keys
}

// NewRing returns a Ring with the keys in the member's directory.
func NewRing(b *part.Base, reads readBarrier) *Ring {
	r := &Ring{Base: b, Reads: reads, wake: make(chan struct{}, 1), next: make(chan struct{})}
	r.load()
	return r
}

// Valid implements authn.Keys.
func (r *Ring) Valid(a *auth.State) [][]byte { return r.held.Load().in(a).keys }

// mayExchange is false while the peer port may be open to anyone: without authentication, and until the leader has
// pinned a peer key.
func (r *Ring) mayExchange(a *auth.State) bool {
	hasPin := func(m node.Member) bool { return peerkey.PinOf(m.Name).Key != "" }
	return a.Enabled() && slices.ContainsFunc(r.Node.Status().Members, hasPin)
}

// Prepare implements authn.Keys.
func (r *Ring) Prepare(ctx context.Context, a *auth.State) {
	if len(r.Valid(a)) == 0 {
		r.create(a)
		r.Refresh(ctx) // or the token could be lost with this member
	}
}

func (r *Ring) create(a *auth.State) {
	key := make([]byte, keyBytes)
	rand.Read(key) // never fails
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.held.Load().in(a).keys) == 0 { // concurrent logins share one key
		r.addLocked(&keySet{a.TokenKey(), [][]byte{key}})
	}
}

// add keeps the union with more. It reports false, and changes nothing, unless more is of the store's current period.
func (r *Ring) add(more *keySet) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mayExchange(r.Store.Auth()) && r.addLocked(more)
}

func (r *Ring) addLocked(more *keySet) bool {
	a := r.Store.Auth()
	if !a.Enabled() || !more.isOf(a) {
		return false
	}
	held := r.held.Load().in(a)
	if union := held.union(more); !union.equal(&held) {
		r.held.Store(union)
	}
	return true
}

func (r *Ring) owner() TokenKeysOwner {
	return TokenKeysOwner{Cluster: r.Node.Status().Cluster, PeerAddress: r.AdvertisePeer}
}

func (r *Ring) load() {
	r.saved = &keySet{}
	r.held.Store(r.saved)
	b, err := r.owner().Read(r.Files(), r.MemberDir)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if r.saved = decode(b); r.saved != nil { // otherwise save replaces the file, which may have the original's keys
		r.held.Store(r.saved)
	}
	if err != nil {
		r.Logger.Warn("failed to read the token keys; clients may have to log in again", "error", err)
	}
}

// save writes the keys if they have changed. After an error they are still valid, so that root can log in to a member
// with a full disk.
func (r *Ring) save() {
	held := r.held.Load()
	if held == r.saved {
		return
	}
	err := r.owner().Write(r.Files(), r.MemberDir, held.encode())
	if err == nil {
		r.saved = held
	} else if !r.saveFailed {
		r.Logger.Warn("failed to save the token keys; after a restart, clients may have to log in again", "error", err)
	}
	r.saveFailed = err != nil
}
