package node

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/rtt"
)

// awaitReplaced waits until a host that has lost its data directory has rediscovered its groups.
func (h *Host) awaitReplaced(ctx context.Context) error {
	if !h.hosts.runtime.Host.Replacing() {
		return nil
	}
	select {
	case <-h.hosts.runtime.Replaced():
		if !h.hosts.runtime.Host.Replacing() {
			return nil
		}
		<-h.Done()
		return h.Err()
	case <-ctx.Done():
		return errorf("balsa: this host has lost its data directory, and a quorum of the hosts has not replaced "+
			"it yet: %w", ctx.Err())
	}
}

const (
	// firstDialTimeout is how long after OpenHost a host that has lost its disk has been dialed by a peer. Peers dial
	// at least once per second.
	firstDialTimeout = 2 * time.Second
	// replaceTimeouts, in election timeouts, covers an election and the replacement. Timeouts below a second do not
	// shorten it, because each round of queries waits two seconds for configured peers that no longer exist.
	replaceTimeouts    = 10
	groupsPollInterval = 10 * time.Millisecond
)

// awaitGroups waits while an empty host may be about to find the groups of a lost data directory. A host that reaches
// no peer cannot tell that from a first start until one dials it, and OpenHost must not delay a first start. The wait
// is bounded, because the caller may be the one that adds this host or starts the rest of a quorum.
func (h *Host) awaitGroups(ctx context.Context) {
	for waited := false; h.mayFindGroups(); waited = true {
		// Wait for a first dial, and for the replacement if there is a sign of a lost directory.
		limit := h.hosts.config.rtt().Timeout(firstDialTimeout, rtt.Query)
		if h.hosts.runtime.Host.Replacing() || h.hosts.runtime.HasUnconfiguredPeer() {
			limit += replaceTimeouts * max(h.hosts.config.ElectionTimeout, time.Second)
		}
		isListing := waited && h.sweeping.Load() // with thousands of groups that takes a while, but it ends
		if time.Since(h.opened) >= limit && !isListing || !wakeup.Sleep(ctx, groupsPollInterval) {
			return
		}
	}
}

// mayFindGroups reports whether this host is replacing a lost data directory, or may yet learn that it has to.
func (h *Host) mayFindGroups() bool {
	if !h.hosts.config.AutoReplace || h.Err() != nil {
		return false
	}
	h.mu.Lock()
	hasNoGroups := len(h.numbers) == 0
	h.mu.Unlock()
	isEmpty, isReplacing := h.hosts.runtime.LossState()
	return hasNoGroups && isEmpty || isReplacing
}
