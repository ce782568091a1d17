package cluster

import "github.com/balsa-raft/balsa/raft"

// Enough reports whether yes holds for a quorum: a majority of the voters and, in a joint configuration, also a
// majority of the old voters.
func Enough(cfg raft.Configuration, yes func(raft.NodeID) bool) bool {
	var voters, old, votes, oldVotes int
	for _, m := range cfg.Members {
		has := yes(m.ID)
		if m.Suffrage == raft.Voter {
			voters++
			votes += Bit(has)
		}
		if m.Old == raft.Voter {
			old++
			oldVotes += Bit(has)
		}
	}
	return votes > voters/2 && (old == 0 || oldVotes > old/2)
}

// Bit returns 1 for true, and 0 for false.
func Bit(b bool) int {
	if b {
		return 1
	}
	return 0
}
