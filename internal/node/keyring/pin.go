package keyring

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/raft"
)

// The leader pins keys also while authentication is off. Otherwise a member that is down when it is enabled would have
// no pin, and any server could take its place.

// process is one run of a peer.
type process struct {
	address string
	// Pin owns the other fields.
	isAsked     bool
	key         peerkey.Key
	incarnation uint64
}

// Meet reports that a new process of a peer has connected, and responds at an address.
func (r *Keyring) Meet(peer raft.NodeID, address string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	c := r.refresh()
	if len(r.met) >= 2*raft.MembersMax { // any server can connect while keys are not required
		maps.DeleteFunc(r.met, func(id raft.NodeID, _ *process) bool {
			_, isListed := c.Member(id)
			return !isListed
		})
	}
	r.met[peer] = &process{address: address}
	signal(r.pinDue)
}

// Actions are what Pin does to the member.
type Actions struct {
	SetNames func(base raft.Index, named []raft.Member) error
	Removed  func()
}

// retryMin is the first pause after a failure to pin. A new leader must commit an entry before it can.
const retryMin = 5 * time.Millisecond

// Pin keeps the configuration's pins current while this member leads, and finds out if it was removed while it has no
// leader. It returns when ctx ends.
func (r *Keyring) Pin(ctx context.Context, actions Actions) {
	_, self, _ := r.config.Member.Self()
	retry, leaderless := retryMin, 0
	for {
		var again <-chan time.Time
		switch leader := r.config.Member.Leader(); {
		case leader == self && !r.pinAll(ctx, actions):
			again, retry = time.After(retry), min(2*retry, pollInterval)
		case leader == 0:
			again = time.After(pollInterval)
		default:
			retry, leaderless = retryMin, 0
		}
		select {
		case <-r.pinDue:
			continue
		case <-again:
		case <-ctx.Done():
			return
		}
		if r.config.Member.Leader() != 0 {
			continue
		}
		leaderless++
		isElectionOverdue := leaderless > 1
		if isElectionOverdue && r.IsRequired() && r.isRemoved(ctx) {
			actions.Removed()
			return
		}
	}
}

// pinAll brings the pins up to date. It returns false if that must be tried again.
func (r *Keyring) pinAll(ctx context.Context, actions Actions) (isDone bool) {
	c := r.config.Member.Configuration()
	keys, hasFailed := r.gatherKeys(ctx, c)
	named := pinned(c, keys, r.IsRequired())
	cluster, _, _ := r.config.Member.Self()
	for i, m := range named {
		if pin := peerkey.PinOf(m.Name); pin.Key != "" && !pin.IsSigned() {
			named[i].Name = r.config.Secret.Sign(cluster, m.ID, pin.Key, c.Index).String()
		}
	}
	if slices.Equal(named, c.Members) {
		return !hasFailed
	}
	return actions.SetNames(c.Index, named) == nil && !hasFailed
}

// pinned returns the members with their new pins.
func pinned(c raft.ConfigurationAt, keys map[raft.NodeID]peerkey.Key, isRequired bool) []raft.Member {
	named := slices.Clone(c.Members)
	for i := range named {
		m := &named[i]
		key := keys[m.ID]
		isFree := holderOf(raft.ConfigurationAt{Configuration: raft.Configuration{Members: named}}, key).ID == 0
		//mutant:true 3 pin-replaced-without-a-login
		if key != "" && isFree && (pinOf(*m) == "" || !isRequired) {
			m.Name = string(key)
		}
	}
	return named
}

// gatherKeys returns the keys of the data directories that the configuration records, as far as they have connected.
func (r *Keyring) gatherKeys(
	ctx context.Context, c raft.ConfigurationAt,
) (keys map[raft.NodeID]peerkey.Key, hasFailed bool) {
	r.mu.Lock()
	met := maps.Clone(r.met)
	r.mu.Unlock()
	_, self, _ := r.config.Member.Self()
	keys = map[raft.NodeID]peerkey.Key{self: r.config.Secret.Key}
	for _, m := range c.Members {
		p := met[m.ID]
		if p == nil || m.Incarnation == 0 {
			continue
		}
		if !p.isAsked && !r.identify(ctx, m.ID, p) {
			hasFailed = true
			continue
		}
		// The query has a connection of its own, at which another server may have responded.
		claim := peerkey.Claim{Member: m.ID, Key: p.key, Address: p.address, IsDialed: true}
		isAdmitted := !r.IsRequired() || r.Verify(ctx, claim) == nil
		if p.incarnation == m.Incarnation && isAdmitted {
			keys[m.ID] = p.key
		}
	}
	return keys, hasFailed
}

// identify asks a peer's process for its key, and reports whether it has responded.
func (r *Keyring) identify(ctx context.Context, id raft.NodeID, p *process) bool {
	ctx, cancel := context.WithTimeout(ctx, r.queryTimeout())
	defer cancel()
	var key peerkey.Key
	found, err := r.peerAt(ctx, p.address, &key).Identify()
	cluster, _, _ := r.config.Member.Self()
	if err != nil || found.Cluster != cluster || found.Member != id {
		return false
	}
	p.isAsked, p.key, p.incarnation = true, key, found.Incarnation
	return true
}
