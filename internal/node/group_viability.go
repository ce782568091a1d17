package node

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// viableTimeouts is how many election timeouts checkViable waits for other hosts.
const viableTimeouts = 2

// checkViable rejects the Members of a group that is new to this host if they could not elect a leader. In doubt it
// accepts them. It waits for other hosts only if the local check finds a problem.
func (h *Host) checkViable(ctx context.Context, config GroupConfig) error {
	initial, number := config.configuration(), raft.GroupID(config.Cluster())
	if _, is := initial.Member(h.hosts.config.ID); !is {
		return nil // the initial members may have been replaced long ago
	}
	_, _, removed, err := h.hosts.runtime.Host.Inspect(number)
	if err != nil || !removed && h.missingHosts(initial) == nil {
		return err
	}
	queryCtx, cancel := context.WithTimeout(ctx, viableTimeouts*h.hosts.config.ElectionTimeout)
	defer cancel()
	if _, err := h.hosts.Read(queryCtx, host.Linearizable); err != nil { // this host's list of hosts may be stale
		return ctx.Err()
	}
	if removed && h.isRemovedEverywhere(queryCtx, number) {
		return fmt.Errorf("balsa: group %d was removed from all hosts, and its ID cannot be used again: "+
			"choose a new ID", config.ID)
	}
	if missing := h.missingHosts(initial); !removed && missing != nil {
		return fmt.Errorf("balsa: group %d would have no quorum: GroupConfig.Members %x are not hosts; add them with "+
			"Host.ChangeHosts first, or set GroupConfig.Join if the group exists already", config.ID, missing)
	}
	return ctx.Err()
}

// missingHosts returns the voters that are not hosts, if the remaining voters are not a quorum.
func (h *Host) missingHosts(initial raft.Configuration) (missing []uint64) {
	hosts, voters := h.hosts.runtime.Members.Configuration(), initial.Voters()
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

// isRemovedEverywhere reports whether every other host confirms that it has no entries for the group.
func (h *Host) isRemovedEverywhere(ctx context.Context, number raft.GroupID) bool {
	hosts := h.hosts.runtime.Members.Configuration().Members
	gone := make(chan bool, len(hosts))
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, m := range hosts {
		go func() {
			if m.ID == h.hosts.config.ID {
				gone <- true
				return
			}
			gone <- !h.hosts.runtime.PeerAt(ctx, m.Address).HasEntries(h.hosts.cluster(), m.ID, number)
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
