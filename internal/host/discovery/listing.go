package discovery

import "github.com/balsa-raft/balsa/raft"

// Listing is one host's report of a group that lists another host.
type Listing struct {
	Group raft.GroupID // zero if there is none
	// LearnerAt is the index of the group's configuration if the other host is a learner in it, as every added member
	// is at first. Otherwise it is zero. Releases up to 0.5.0 always report zero.
	LearnerAt raft.Index
}

// Group is a group that runs on the responding host. *host.Group implements it.
type Group interface {
	ID() raft.GroupID
	Configuration() raft.ConfigurationAt
}

// Next returns the lowest group above after that lists member, other than hosts. It skips groups that have not
// bootstrapped yet, because they may need the member as an initial member.
func Next[G Group](groups []G, hosts raft.GroupID, member raft.NodeID, after raft.GroupID) (next Listing) {
	for _, g := range groups {
		if id := g.ID(); id == hosts || id <= after || next.Group != 0 && id >= next.Group {
			continue
		}
		c := g.Configuration()
		if m, listed := c.Member(member); listed && c.Index > 0 {
			if next = (Listing{Group: g.ID()}); m.Suffrage == raft.Learner {
				next.LearnerAt = c.Index
			}
		}
	}
	return next
}
