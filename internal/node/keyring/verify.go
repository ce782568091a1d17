package keyring

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/raft"
)

// queryTimeout bounds each query. A handshake that times out meanwhile finds the result at its next attempt.
func (r *Keyring) queryTimeout() time.Duration { return r.config.RTT.Timeout(2*time.Second, rtt.Query) }

// Verify implements peerkey.Policy.
func (r *Keyring) Verify(ctx context.Context, claim peerkey.Claim) error {
	check := func() error { return r.Check(claim.Member, claim.Key) }
	err := check()
	if err == nil || claim.Key == "" {
		return err
	}
	select {
	case r.asking <- struct{}{}:
		defer func() { <-r.asking }()
	case <-time.After(r.queryTimeout()):
		return check()
	case <-ctx.Done():
		return err
	}
	if check() == nil { // the previous holder of the semaphore has confirmed it
		return nil
	}
	if reason := r.seekConfirmation(ctx, claim); reason.member != 0 {
		r.confirm(claim.Key, reason)
	}
	return check()
}

// seekConfirmation returns why a key without a pin is valid, or zero.
func (r *Keyring) seekConfirmation(ctx context.Context, claim peerkey.Claim) confirmation {
	c := r.config.Member.Configuration()
	if _, self, _ := r.config.Member.Self(); r.config.Member.Leader() != self { // no member knows more than the leader
		// A newer configuration decides: the member may have been pinned or removed since.
		//mutant:false outdated-member-admits-at-an-address
		if pin := r.askWitnesses(ctx, c, claim.Key); pin.Version > c.Index {
			return confirmation{member: pin.Member, version: pin.Version}
		}
		//mutant:false majority-waits-for-a-witness
		if reason := r.askForSignature(ctx, c, claim.Key, claim.Address); reason.member != 0 {
			return reason
		}
	}
	for _, m := range c.Members {
		isClaimed := m.ID == claim.Member || claim.Member == 0 && r.addressOf(m) == claim.Address
		//mutant:true 3 new-member-admitted-from-anywhere
		if isClaimed && pinOf(m) == "" && r.isAt(ctx, claim, r.addressOf(m)) {
			return confirmation{member: m.ID}
		}
	}
	return confirmation{}
}

// isAt reports whether the holder of a key responds at an address.
func (r *Keyring) isAt(ctx context.Context, claim peerkey.Claim, address string) bool {
	if claim.IsDialed && claim.Address == address {
		return true
	}
	w, err := r.ask(ctx, address, "")
	return err == nil && w.key == claim.Key
}

// witness is a server that has responded to FindKey.
type witness struct {
	address string
	key     peerkey.Key // its own
	pin     peerquery.Pin
}

// peerAt returns the server at an address, and stores the key that it proves.
func (r *Keyring) peerAt(ctx context.Context, address string, key *peerkey.Key) peerquery.Peer {
	return peerquery.KeyHolder(ctx, r.config.Dialer, r.config.Secret, address, key)
}

func (r *Keyring) ask(ctx context.Context, address string, about peerkey.Key) (w witness, err error) {
	ctx, cancel := context.WithTimeout(ctx, r.queryTimeout())
	defer cancel()
	w.address = address
	w.pin, err = r.peerAt(ctx, address, &w.key).FindKey(about)
	return w, err
}

// askAll returns the responses of the servers that claim to be in this cluster, and to have a pin.
func (r *Keyring) askAll(ctx context.Context, addresses []string, about peerkey.Key) (all []witness) {
	cluster, _, _ := r.config.Member.Self()
	for _, reply := range peerquery.AskAll(addresses, func(address string) (witness, error) {
		return r.ask(ctx, address, about)
	}) {
		w := reply.Value
		isCounted := slices.ContainsFunc(all, func(o witness) bool { return o.key == w.key }) // at another address
		if reply.Err == nil && w.pin.Cluster == cluster && w.pin.IsPinned && !isCounted {
			all = append(all, w)
		}
	}
	return all
}

// addresses returns those at which other members may be. None has come from an unverified peer.
func (r *Keyring) addresses(ctx context.Context, c raft.ConfigurationAt) []string {
	_, self, _ := r.config.Member.Self()
	all := r.config.Member.Addresses(ctx)
	for _, m := range c.Members {
		if m.ID != self {
			all = append(all, r.addressOf(m))
		}
	}
	slices.Sort(all)
	return slices.Compact(all)
}

// askWitnesses returns what the cluster knows about a key, or the zero Pin.
func (r *Keyring) askWitnesses(ctx context.Context, c raft.ConfigurationAt, key peerkey.Key) peerquery.Pin {
	all := r.askAll(ctx, r.addresses(ctx, c), key)
	if r.isPinned(c) {
		return newestKnown(c, all).pin
	}
	return majorityOf(all)
}

// newestKnown returns the witness with the newest configuration, of those that c pins.
func newestKnown(c raft.ConfigurationAt, all []witness) (newest witness) {
	for _, w := range all {
		//mutant:true 1 any-server-confirms-a-key
		if holderOf(c, w.key).ID != 0 && w.pin.Version > newest.pin.Version {
			newest = w
		}
	}
	return newest
}

// majorityOf is for a member that cannot verify any witness, because it is new. It returns the pin on which most of
// them agree, with the lowest version that any of those reports: one of them may lie.
func majorityOf(all []witness) peerquery.Pin {
	for _, w := range all {
		pin, agreeing := w.pin, 0
		for _, o := range all {
			if o.pin.Member == pin.Member {
				pin.Version = min(pin.Version, o.pin.Version)
				agreeing++
			}
		}
		//mutant:true one-witness-outvotes-the-others
		if 2*agreeing > len(all) {
			return pin
		}
	}
	return peerquery.Pin{}
}
