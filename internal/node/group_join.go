package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

func StartGroup[C, R any](
	ctx context.Context, h *Host, config GroupConfig, user StateMachine[C, R],
) (*Node[C, R], error) {
	config.Members = withoutAddresses(config.Members)
	if err := errors.Join(ctx.Err(), config.validate(), config.Archive.validate()); err != nil {
		return nil, err
	}
	if err := h.awaitAdded(ctx); err != nil {
		return nil, err
	}
	byID := config.Join == 0 && len(config.Members) == 0
	if byID {
		h.awaitGroups(ctx)
	}
	if err := h.awaitReplaced(ctx); err != nil {
		return nil, err
	}
	release, err := h.claim(config.ID)
	if err != nil {
		return nil, err
	}
	defer release()
	if byID && h.storedNumber(config.ID) == 0 {
		config.Join = uint64(h.knownNumber(config.ID))
	}
	number, mistaken, err := h.numberOf(ctx, config)
	if err != nil {
		return nil, err
	}
	m := newMachine(user)
	if err := m.checkLoss(h.hosts.config.Logger, config.Join == 0 && !h.isStored(number)); err != nil {
		return nil, err
	}
	if mistaken != 0 {
		if err := h.delete(mistaken); err != nil {
			return nil, err
		}
	}
	n := newNode(ctx, h.hosts.shared, number, m)
	n.owner = h
	config.Archive = cmp.Or(config.Archive, n.config.Archive)
	m.prepareArchive(config.Archive, false)
	raftConfig := n.config.raft()
	raftConfig.Configuration = config.configuration()
	raftConfig.FirstLeader = preferredLeader(raftConfig.Configuration)
	check := n.holdForArchive(number, config.Archive)
	if n.group, err = n.runtime.Host.Join(number, raftConfig, m); err != nil {
		n.dropArchiveCheck(number, check)
		if !h.isStored(number) {
			n.runtime.ClearCommandVersion(number)
		}
		return nil, err
	}
	m.group.Store(n.group)
	n.startArchive(config.Archive, config.ID)
	if err := h.register(&n.replica); err != nil {
		n.stopArchive(&n.replica)
		n.group.Leave()
		return nil, err
	}
	if check != nil {
		h.startArchiveCheck(func() { n.checkArchive(check, config.Archive, config.ID) })
	}
	n.group.OnStop(n.onStop)
	n.startEvents()
	return n.awaitReplay(ctx)
}

// The functions below validate a GroupConfig against the host's data directory and the other hosts, for StartGroup.

// claim reserves the ID of a group that is not joined, until release. Otherwise one call could delete a group as empty
// while another one joins it.
func (h *Host) claim(id GroupID) (release func(), _ error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.claimed[id] || h.joined[h.numbers[id]] != nil {
		return nil, errorf("%w: group %d; close its Node first", host.ErrJoined, id)
	}
	h.claimed[id] = true
	return func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		delete(h.claimed, id)
	}, nil
}

// storedNumber returns the group number under which this host stores a group, or zero.
func (h *Host) storedNumber(id GroupID) raft.GroupID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.numbers[id]
}

// numberOf returns the group number that config selects. mistaken, if not zero, is the number from an earlier
// StartGroup that config corrects: that group has no entries, and must be deleted first. The caller must have claimed
// the ID.
func (h *Host) numberOf(ctx context.Context, config GroupConfig) (number, mistaken raft.GroupID, _ error) {
	stored := h.storedNumber(config.ID)
	if config.Join == 0 && len(config.Members) == 0 {
		if stored == 0 {
			return 0, 0, fmt.Errorf("balsa: this host has no data for group %d: set GroupConfig.Members or "+
				"GroupConfig.Join", config.ID)
		}
		return stored, 0, nil
	}
	number = raft.GroupID(config.Cluster())
	if stored == 0 {
		return number, 0, h.checkViable(ctx, config)
	}
	switch entries, hasInitialMembers, _, err := h.hosts.runtime.Host.Inspect(stored); {
	case err != nil:
		return 0, 0, err
	case stored != number && entries:
		return 0, 0, fmt.Errorf("balsa: this host has a group %d that started with other members, as cluster %x: "+
			"GroupConfig.Members are the initial members, even if others were added since", config.ID, stored)
	case stored != number:
		return number, stored, h.checkViable(ctx, config)
	case !entries && hasInitialMembers && config.Join != 0: // as an initial member it could bootstrap the group again
		return number, stored, nil
	}
	return number, 0, nil
}

// deleteEmpty deletes a group without entries, and fails if it has any. The caller must have claimed the ID.
func (h *Host) deleteEmpty(id GroupID) error {
	number := h.storedNumber(id)
	if number == 0 {
		return nil
	}
	switch entries, _, _, err := h.hosts.runtime.Host.Inspect(number); {
	case err != nil:
		return err
	case entries:
		return errorf("%w: group %d", host.ErrGroupExists, id)
	}
	return h.delete(number)
}

var errNotAdded = errors.New("balsa: this host is in no cluster yet: add it with Host.ChangeHosts on another host")

// awaitAdded keeps groups from starting on staged files, where their writes would not be durable.
func (h *Host) awaitAdded(ctx context.Context) error {
	if !h.hosts.runtime.IsWaiting() {
		return nil
	}
	select {
	case <-h.hosts.runtime.Host.Bound():
		return nil
	case <-h.Done():
		return h.Err()
	case <-ctx.Done():
		return errorf("%w: %w", errNotAdded, ctx.Err())
	}
}
