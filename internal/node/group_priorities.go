package node

import (
	"crypto/sha256"
	"encoding/binary"
	"slices"

	"github.com/balsa-raft/balsa/raft"
)

// preferredLeader returns the voter with the highest priority, or zero if there is none.
func preferredLeader(c raft.Configuration) (id NodeID) {
	highest := -1
	for _, m := range c.Members {
		if m.Suffrage == raft.Voter && int(m.Priority) > highest {
			id, highest = m.ID, int(m.Priority)
		}
	}
	return id
}

// withDefaultPriorities assigns priorities with SpreadLeaders, unless a member already has one.
func withDefaultPriorities(id GroupID, members []Member) []Member {
	if slices.ContainsFunc(members, func(m Member) bool { return m.Priority != 0 }) {
		return members
	}
	members = slices.Clone(members)
	for i := range members {
		// Hosts that read GroupConfig.Members from a Status at different times must compute the same priorities.
		members[i].Promoting, members[i].Leaving = false, false
	}
	return SpreadLeaders(id, members)
}

func SpreadLeaders(id GroupID, members []Member) []Member {
	members = slices.Clone(members)
	rank := func(m Member) uint64 {
		b := binary.LittleEndian.AppendUint64(nil, uint64(id))
		sum := sha256.Sum256(binary.LittleEndian.AppendUint64(b, uint64(m.ID)))
		return binary.LittleEndian.Uint64(sum[:])
	}
	votes := func(m Member) bool { return !m.Leaving && (!m.Learner || m.Promoting) }
	for i := range members {
		members[i].Priority = 0
		for _, other := range members {
			if votes(members[i]) && votes(other) && rank(other) < rank(members[i]) {
				members[i].Priority++
			}
		}
	}
	return members
}
