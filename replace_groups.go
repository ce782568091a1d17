package balsa

import (
	"cmp"
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/raft"
)

// awaitReplaced waits until a host that has lost its data directory has rediscovered its groups.
func (h *Host) awaitReplaced(ctx context.Context) error {
	if !h.hosts.host.Replacing() {
		return nil
	}
	select {
	case <-h.hosts.replacer.done:
		if !h.hosts.host.Replacing() {
			return nil
		}
		<-h.Done()
		return h.Err()
	case <-ctx.Done():
		return errorf("balsa: this host has lost its data directory, and a quorum of the hosts has not replaced "+
			"it yet: %w", ctx.Err())
	}
}

// discoverGroups records the groups that list this host, according to the hosts that respond.
func (h *Host) discoverGroups() error {
	p := h.hosts.process
	for _, m := range p.members.Configuration().Members {
		for after, failures := raft.GroupID(0), 0; m.ID != p.config.ID && failures < 2; {
			address := cmp.Or(p.transport.ConnectedAt()[m.ID], m.Address)
			a, err := p.transport.Ask(p.ctx, address, fmt.Sprintf(nextGroupFormat, uint64(p.config.ID), uint64(after)))
			if err != nil {
				failures++
				continue
			}
			if a.ClusterID != p.replacer.self.ClusterID || a.Member != p.config.ID || raft.GroupID(a.At) <= after {
				break
			}
			after, failures = raft.GroupID(a.At), 0
			if err := h.expect(after); err != nil {
				return err
			}
		}
	}
	return nil
}

// expect adds a discovered group to Groups, unless this host stores another group with the same ID.
func (h *Host) expect(number raft.GroupID) error {
	if stored := h.storedNumber(idOf(number)); stored != 0 && stored != number {
		return nil
	}
	if err := h.hosts.host.Expect(number); err != nil {
		return err
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.numbers[idOf(number)] = number
	return nil
}
