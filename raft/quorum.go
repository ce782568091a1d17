package raft

import "slices"

// quorum is the set of servers that must agree: a majority of the voters and, in a joint configuration, also a majority
// of the old voters. A majority of their union is not enough, because it need not contain a majority of each (§4.3).
type quorum struct {
	voters []NodeID
	old    []NodeID // empty unless joint
}

func (c Configuration) quorum() quorum {
	return quorum{voters: c.Voters(), old: c.ids(func(m Member) bool { return m.Old == Voter })}
}

// includes reports whether a server is among the new or the old voters.
func (q quorum) includes(id NodeID) bool {
	return slices.Contains(q.voters, id) || slices.Contains(q.old, id)
}

func majority(voters []NodeID) int { return len(voters)/2 + 1 }

// has reports whether the voters for which yes is true are a quorum. yes is called only for voters.
func (q quorum) has(yes func(NodeID) bool) bool {
	//mutant:true 2 joint-quorum-ignores-old-voters
	return hasMajority(q.voters, yes) && (len(q.old) == 0 || hasMajority(q.old, yes))
}

func hasMajority(voters []NodeID, yes func(NodeID) bool) bool {
	n := 0
	for _, id := range voters {
		if yes(id) {
			n++
		}
	}
	return n >= majority(voters)
}

// isBlocked reports whether no is true for so many voters that the others cannot form a quorum.
func (q quorum) isBlocked(no func(NodeID) bool) bool {
	return isBlocked(q.voters, no) || isBlocked(q.old, no)
}

func isBlocked(voters []NodeID, no func(NodeID) bool) bool {
	n := len(voters)
	for _, id := range voters {
		if no(id) {
			n--
		}
	}
	return n < majority(voters) && len(voters) > 0
}

// index returns the highest index that a quorum has reached, where reached returns each voter's index. scratch is
// reused to avoid an allocation.
func (q quorum) index(scratch []Index, reached func(NodeID) Index) (Index, []Index) {
	i, scratch := majorityIndex(q.voters, scratch, reached)
	if len(q.old) > 0 {
		var old Index
		old, scratch = majorityIndex(q.old, scratch, reached)
		//mutant:skip joint-commit-ignores-old-voters
		i = min(i, old)
	}
	return i, scratch
}

func majorityIndex(voters []NodeID, scratch []Index, reached func(NodeID) Index) (Index, []Index) {
	scratch = scratch[:0]
	for _, id := range voters {
		scratch = append(scratch, reached(id))
	}
	slices.Sort(scratch)
	return scratch[len(scratch)-majority(voters)], scratch
}
