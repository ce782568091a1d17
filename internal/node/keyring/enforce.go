package keyring

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/raft"
)

// pollInterval is how often a member checks what no event announces: the end of removalGrace, and its own removal.
const pollInterval = time.Second

// enableDelay is how long connections without keys stay open once keys are required. One of them may carry the response
// to a forwarded "auth enable".
const enableDelay = 100 * time.Millisecond

func signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Changed reports a change of the configuration or the leader.
func (r *Keyring) Changed() {
	signal(r.enforceDue)
	signal(r.pinDue)
}

// Enforce calls recheck whenever an open connection may have lost its right, until ctx ends.
func (r *Keyring) Enforce(ctx context.Context, recheck func()) {
	for wasRequired := r.IsRequired(); ; {
		var poll <-chan time.Time
		if r.hasGrace() { // also when keys are not required: the grace must start at the removal
			poll = time.After(pollInterval)
		}
		isRequired := r.IsRequired()
		if isRequired && !wasRequired && !wakeup.Sleep(ctx, enableDelay) {
			return
		}
		if isRequired {
			recheck()
		}
		wasRequired = isRequired
		select {
		case <-r.enforceDue:
		case <-r.config.AuthChanged:
		case <-poll:
		case <-ctx.Done():
			return
		}
	}
}

// hasGrace reports whether the key of a removed member is still valid.
func (r *Keyring) hasGrace() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.refresh()
	for _, reason := range r.confirmed {
		if time.Now().Before(reason.until) {
			return true
		}
	}
	return false
}

// isRemoved reports whether a member with a leader and a newer configuration does not list this one. The peers reject
// the key of a member that was removed while it was down, so Raft cannot notify it.
func (r *Keyring) isRemoved(ctx context.Context) bool {
	c := r.config.Member.Configuration()
	if !r.isPinned(c) {
		return false
	}
	w := newestKnown(c, r.askAll(ctx, r.addresses(ctx, c), r.config.Secret.Key))
	if w.pin.Version <= c.Index || !w.pin.HasLeader || w.pin.Member != 0 {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, r.queryTimeout())
	defer cancel()
	_, self, _ := r.config.Member.Self()
	var responder peerkey.Key
	listed, err := r.peerAt(ctx, w.address, &responder).FindID(self) // it may have been replaced instead
	return err == nil && responder == w.key && listed.Version == w.pin.Version && listed.Member == 0
}

// IsUnpinnedAt reports whether a peer has a leader, requires keys, and does not pin this member's in its configuration
// with the given index.
func (r *Keyring) IsUnpinnedAt(peer peerquery.Peer, at raft.Index) bool {
	cluster, _, _ := r.config.Member.Self()
	pin, _ := peer.FindKey(r.config.Secret.Key) // zero after an error
	//mutant:true 3 peer-without-a-leader-supersedes-a-key
	return pin.Cluster == cluster && pin.Version == at && pin.HasLeader && pin.IsRequired && pin.Member == 0
}
