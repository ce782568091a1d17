package lineage

import (
	"cmp"

	"github.com/balsa-raft/balsa/raft"
)

// listing is what a configuration says about a member's data directory.
type listing int

const (
	notKnown   listing = iota
	absent             // it does not have the member
	unrecorded         // it has the member, without an incarnation
	thisDirectory
	otherDirectory
)

func (r Record) listing(of Record) listing {
	m := r.Membership.find(of.Member)
	switch {
	case of.Member == 0:
		return notKnown
	case m.ID == 0 && (r.Membership.Complete || r.Membership.Absent == of.Member):
		return absent
	case m.ID == 0:
		return notKnown
	case m.Incarnation == 0:
		return unrecorded
	case of.Incarnation == 0:
		return notKnown
	case m.Incarnation == of.Incarnation:
		return thisDirectory
	}
	return otherDirectory
}

// directoryOf returns the incarnation that r has for a member, or zero.
func (r Record) directoryOf(member raft.NodeID) uint64 {
	recorded := r.Membership.find(member).Incarnation
	if member == r.Member {
		return cmp.Or(recorded, r.Incarnation)
	}
	return recorded
}

// find returns zero for an unknown member. The members of a report that was edited by hand may be in any order.
func (m Membership) find(id raft.NodeID) raft.Member {
	for _, member := range m.Members {
		if id != 0 && member.ID == id {
			return member
		}
	}
	return raft.Member{}
}

// directories returns all recorded incarnations, or none unless the membership is complete.
func (m Membership) directories() (all []uint64) {
	for _, member := range m.Members {
		if m.Complete && member.Incarnation != 0 {
			all = append(all, member.Incarnation)
		}
	}
	return all
}

// IsQuorum reports whether some members are a majority of the voters, and of the old ones in a joint configuration.
func IsQuorum(c raft.Configuration, has func(raft.Member) bool) bool {
	lead, oldLead := 0, 0
	for _, m := range c.Members {
		vote := -1
		if has(m) {
			vote = 1
		}
		if m.Suffrage == raft.Voter {
			lead += vote
		}
		if m.Old == raft.Voter {
			oldLead += vote
		}
	}
	return lead > 0 && (oldLead > 0 || !c.Joint())
}
