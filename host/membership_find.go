package host

import (
	"strings"

	"github.com/balsa-raft/balsa/raft"
)

// Find returns the member at an address in the current configuration, and its incarnation. Either is zero if it is
// unknown. The third result is the index of that configuration. The transport calls it for joining servers that know
// only addresses.
func (h *Host) Find(address string) (member raft.NodeID, incarnation uint64, at raft.Index) {
	for _, g := range h.registry.all() {
		c := g.configuration.Load()
		at = c.Index
		for _, m := range c.Members {
			// A member that is leaving may share its address with its replacement.
			leaves := m.Target == raft.NonMember || m.Suffrage == raft.NonMember
			isThere := strings.EqualFold(m.Address, address) || h.config.Addresses[m.ID] == address
			if address != "" && isThere && (member == 0 || !leaves) {
				member, incarnation = m.ID, m.Incarnation
			}
		}
	}
	return member, incarnation, at
}
