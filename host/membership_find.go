package host

import (
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// Find returns the member at an address, by the configuration in force, and the incarnation of its data folder.
// Either is zero if it is not known. The third result is the index of that configuration. The transport asks this
// for servers that want to join and know only addresses.
func (h *Host) Find(address string) (member raft.NodeID, incarnation uint64, at raft.Index) {
	for _, g := range h.directory.all() {
		c := g.configuration.Load()
		at = c.Index
		for _, m := range c.Members {
			// A member that is leaving may have the address of the one that takes its place.
			leaves := m.Target == raft.NonMember || m.Suffrage == raft.NonMember
			isThere := strings.EqualFold(m.Address, address) || h.config.Addresses[m.ID] == address
			if address != "" && isThere && (member == 0 || !leaves) {
				member, incarnation = m.ID, m.Incarnation
			}
		}
	}
	return member, incarnation, at
}
