// Package keyring decides which peer keys belong to a server's cluster (ADR 47). The configuration pins each member's
// key as its raft.Member.Name. A key that it does not pin is accepted in four cases:
//
//   - Other members confirm it. This member's configuration may be outdated, or it may have none yet.
//   - A member that this one knows has signed its pin, in a configuration that this one has missed.
//   - Its holder responds at the listed address of a member that has no pin, because it was just added.
//   - Its member was removed moments ago, and must still learn that the removal is committed.
package keyring

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/raft"
)

// Member is the member that owns a Keyring.
type Member interface {
	Self() (cluster uint64, id raft.NodeID, incarnation uint64)
	Configuration() raft.ConfigurationAt
	Leader() raft.NodeID
	IsCaughtUp() bool
	// Addresses returns those at which the operator has said that other members are.
	Addresses(context.Context) []string
}

// Config has the dependencies of a Keyring.
type Config struct {
	peerkey.Settings
	Member Member
	Dialer peerquery.Dialer
	RTT    rtt.Estimate
	// Moved has addresses that take the place of the listed ones.
	Moved map[raft.NodeID]string
	// IsCertified means that every connection of this member has a verified certificate.
	IsCertified bool
}

// removalGrace is how long the key of a removed member stays valid. A leader must still commit its own removal.
const removalGrace = 10 * time.Second

// Keyring implements peerkey.Policy. It is safe for concurrent use.
type Keyring struct {
	config Config

	isDemanded atomic.Bool   // a member has asked this one for its key
	asking     chan struct{} // a semaphore: unknown keys must not cause any number of queries at once
	enforceDue chan struct{} // capacity 1
	pinDue     chan struct{} // capacity 1

	mu        sync.Mutex
	seen      raft.ConfigurationAt         // the configuration of the last check
	confirmed map[peerkey.Key]confirmation // keys that seen does not pin
	met       map[raft.NodeID]*process     // the latest process of each peer
}

// confirmation is why a key without a pin is valid.
type confirmation struct {
	member  raft.NodeID
	version raft.Index // of a configuration that pins the key; the confirmation ends when the local one is as new
	until   time.Time  // the end of removalGrace
}

// New returns a Keyring. Enforce and Pin must run while the member does.
func New(c Config) *Keyring {
	r := &Keyring{
		config: c, asking: make(chan struct{}, 1), enforceDue: make(chan struct{}, 1), pinDue: make(chan struct{}, 1),
		confirmed: map[peerkey.Key]confirmation{}, met: map[raft.NodeID]*process{},
	}
	r.isDemanded.Store(c.IsDemanded)
	return r
}

func pinOf(m raft.Member) peerkey.Key { return peerkey.PinOf(m.Name).Key }

// holderOf returns the member for which a configuration pins a key, or the zero Member.
func holderOf(c raft.ConfigurationAt, key peerkey.Key) raft.Member {
	for _, m := range c.Members {
		if key != "" && pinOf(m) == key {
			return m
		}
	}
	return raft.Member{}
}

// hasPins is false until the first leader has pinned its own key.
func hasPins(c raft.ConfigurationAt) bool {
	return slices.ContainsFunc(c.Members, func(m raft.Member) bool { return pinOf(m) != "" })
}

// isPinned reports whether a configuration has this data directory, with its key.
func (r *Keyring) isPinned(c raft.ConfigurationAt) bool {
	_, id, incarnation := r.config.Member.Self()
	self := holderOf(c, r.config.Secret.Key)
	return self.ID == id && self.Incarnation == incarnation
}

// Secret implements peerkey.Policy.
func (r *Keyring) Secret() *peerkey.Secret { return r.config.Secret }

// IsRequired implements peerkey.Policy.
func (r *Keyring) IsRequired() bool { return r.isEnforcing(r.config.NeedsClientCert) }

// VerifiesResponses implements peerkey.Policy. A second bootstrap needs client certificates from its start, and must
// still believe the peers of the first, whose keys it cannot know.
func (r *Keyring) VerifiesResponses() bool { return r.isEnforcing(false) }

func (r *Keyring) isEnforcing(alsoWithoutLogin bool) bool {
	c, isDemanded := &r.config, r.isDemanded.Load()
	// A member that is behind may not have applied the command that enables authentication.
	isSuspected := !c.Member.IsCaughtUp() && (isDemanded || c.MayAuthBeOn())
	//mutant:false 1 lagging-member-requires-no-keys
	isProtected := isSuspected || alsoWithoutLogin || c.IsAuthOn()
	return isProtected && !c.IsCertified && (isDemanded && isSuspected || hasPins(c.Member.Configuration()))
}

// ObserveDemand implements peerkey.Policy.
func (r *Keyring) ObserveDemand(member raft.NodeID, key peerkey.Key) {
	if r.Check(member, key) == nil && !r.isDemanded.Swap(true) {
		signal(r.enforceDue)
	}
}

// Lookup responds to peerquery.Peer.FindKey.
func (r *Keyring) Lookup(key peerkey.Key) peerquery.Pin {
	c := r.config.Member.Configuration()
	return peerquery.Pin{
		Member: holderOf(c, key).ID, Version: c.Index,
		HasKeys: true, IsRequired: r.IsRequired(), IsPinned: r.isPinned(c), HasLeader: r.config.Member.Leader() != 0,
	}
}

// refresh returns the current configuration, and drops the confirmations that have ended. The caller holds the mutex.
func (r *Keyring) refresh() raft.ConfigurationAt {
	c := r.config.Member.Configuration()
	for _, m := range r.seen.Members {
		if _, isListed := c.Member(m.ID); !isListed && pinOf(m) != "" {
			// A member that catches up can pass the removal of one that a later configuration has again.
			version := r.confirmed[pinOf(m)].version
			until := time.Now().Add(r.config.RTT.Timeout(removalGrace, rtt.Query))
			r.confirmed[pinOf(m)] = confirmation{member: m.ID, version: version, until: until}
		}
	}
	r.seen = c
	maps.DeleteFunc(r.confirmed, func(_ peerkey.Key, reason confirmation) bool {
		m, isListed := c.Member(reason.member)
		isValid := c.Index < reason.version || isListed && pinOf(m) == "" || time.Now().Before(reason.until)
		return !isValid
	})
	return c
}

// confirm records why a key is valid.
func (r *Keyring) confirm(key peerkey.Key, reason confirmation) {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Each member has one entry, or a server that keeps changing its key could fill the map.
	maps.DeleteFunc(r.confirmed, func(_ peerkey.Key, old confirmation) bool { return old.member == reason.member })
	r.confirmed[key] = reason
}

// Check implements peerkey.Policy.
func (r *Keyring) Check(member raft.NodeID, key peerkey.Key) error {
	if key == "" {
		return peerkey.ErrNoKey
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.refresh()
	for _, holder := range []raft.NodeID{holderOf(c, key).ID, r.confirmed[key].member} {
		if holder != 0 && (holder == member || member == 0) {
			return nil
		}
	}
	m, isListed := c.Member(member)
	switch {
	case pinOf(m) != "":
		// The peer logs this. It gets no advice: its directory may be the only copy of another cluster's data.
		err := fmt.Errorf("member %x has another peer key: %w", uint64(member), peerkey.ErrOtherKey)
		return condition.New(condition.OtherDirectory, err, nil)
	case isListed:
		return fmt.Errorf("member %x has no peer key yet, and must respond at its listed address, %s, to get one",
			uint64(member), r.addressOf(m))
	}
	return errors.New("its peer key is not that of any member that this one knows")
}

func (r *Keyring) addressOf(m raft.Member) string {
	if moved := r.config.Moved[m.ID]; moved != "" {
		return moved
	}
	return m.Address
}
