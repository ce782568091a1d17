package balsa

import (
	"context"
	"fmt"
	"strconv"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// Join validates a GroupConfig against the host's data directory and the other hosts.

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

// stored returns the number under which this host has a group, or zero.
func (h *Host) stored(id GroupID) raft.GroupID {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.numbers[id]
}

// numberOf returns the number of the group that config means. mistaken, unless it is zero, is that of an earlier Join
// which config corrects: the group has no entries, and is to be deleted first. The caller has claimed the ID.
func (h *Host) numberOf(ctx context.Context, config GroupConfig) (number, mistaken raft.GroupID, _ error) {
	has := h.stored(config.ID)
	if config.Join == 0 && len(config.Members) == 0 {
		if has == 0 {
			return 0, 0, fmt.Errorf("balsa: this host has no data of group %d: set GroupConfig.Members or "+
				"GroupConfig.Join", config.ID)
		}
		return has, 0, nil
	}
	number = raft.GroupID(config.Cluster())
	if has == 0 {
		return number, 0, h.checkViable(ctx, config)
	}
	switch entries, founders, _, err := h.hosts.host.Inspect(has); {
	case err != nil:
		return 0, 0, err
	case has != number && entries:
		return 0, 0, fmt.Errorf("balsa: this host has a group %d that started with other members, as cluster %x: "+
			"GroupConfig.Members are the initial members, even if others were added since", config.ID, has)
	case has != number:
		return number, has, h.checkViable(ctx, config)
	case !entries && founders && config.Join != 0: // as a founder it could help to bootstrap the group a second time
		return number, has, nil
	}
	return number, 0, nil
}

// deleteEmpty deletes a group that was only joined, and fails if it has entries. The caller has claimed the ID.
func (h *Host) deleteEmpty(id GroupID) error {
	number := h.stored(id)
	if number == 0 {
		return nil
	}
	switch entries, _, _, err := h.hosts.host.Inspect(number); {
	case err != nil:
		return err
	case entries:
		return errorf("%w: group %d", ErrGroupExists, id)
	}
	return h.delete(number)
}

// viableTimeouts is how many election timeouts checkViable waits for other hosts.
const viableTimeouts = 2

// checkViable rejects the Members of a group that this host does not have, if the group cannot elect a leader. In doubt
// it accepts them. Only a suspicious call waits for other hosts.
func (h *Host) checkViable(ctx context.Context, config GroupConfig) error {
	founders, number := config.configuration(), raft.GroupID(config.Cluster())
	if _, is := founders.Member(h.hosts.config.ID); !is {
		return nil // the founders may have been replaced long ago
	}
	_, _, removed, err := h.hosts.host.Inspect(number)
	if err != nil || !removed && h.missingHosts(founders) == nil {
		return err
	}
	asking, cancel := context.WithTimeout(ctx, viableTimeouts*h.hosts.config.ElectionTimeout)
	defer cancel()
	if _, err := h.hosts.Read(asking, Linearizable); err != nil { // this host's list of hosts may be stale
		return ctx.Err()
	}
	if removed && h.isGone(asking, number) {
		return fmt.Errorf("balsa: group %d was removed from all hosts, and its ID cannot be used again: "+
			"choose a new ID", config.ID)
	}
	if missing := h.missingHosts(founders); !removed && missing != nil {
		return fmt.Errorf("balsa: group %d would have no quorum: GroupConfig.Members %x are not hosts; add them with "+
			"Host.ChangeHosts first, or set GroupConfig.Join if the group exists already", config.ID, missing)
	}
	return ctx.Err()
}

// missingHosts returns the voters that are not hosts, if the others are no quorum.
func (h *Host) missingHosts(founders raft.Configuration) (missing []uint64) {
	hosts, voters := h.hosts.members.Configuration(), founders.Voters()
	for _, id := range voters {
		if _, is := hosts.Member(id); !is {
			missing = append(missing, uint64(id))
		}
	}
	if len(hosts.Members) == 0 || 2*len(missing) < len(voters) { // a new host knows no others until it is added
		return nil
	}
	return missing
}

// The versions in a response to anyEntries. Hosts of 0.2.0 do not know the query, and name no member.
const (
	hasNoEntries Index = 1 + iota
	hasEntries
)

// isGone reports whether every other host confirms that it has no entries of a group.
func (h *Host) isGone(ctx context.Context, number raft.GroupID) bool {
	hosts := h.hosts.members.Configuration().Members
	gone := make(chan bool, len(hosts))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, m := range hosts {
		go func() {
			if m.ID == h.hosts.config.ID {
				gone <- true
				return
			}
			a, err := h.hosts.transport.Ask(ctx, m.Address, anyEntries+strconv.FormatUint(uint64(number), 16))
			gone <- err == nil && a.ClusterID == h.hosts.cluster() && a.Member == m.ID && a.At == hasNoEntries
		}()
	}
	all := true
	for range hosts {
		if !<-gone {
			all = false
			cancel()
		}
	}
	return all
}

// answerEntries serves the query anyEntries.
func (p *process) answerEntries(group string) (member NodeID, incarnation uint64, version Index) {
	number, _ := strconv.ParseUint(group, 16, 64)
	version = hasEntries
	if entries, _, _, err := p.host.Inspect(raft.GroupID(number)); !entries && err == nil {
		version = hasNoEntries
	}
	return p.config.ID, p.host.Identity().Incarnation, version
}
