package raft

// Confirming the leader's incarnation (its new data directory).
//
// Suppose that server B is removed and re-added with an empty data directory while server A is offline. A's
// configuration still records B's old incarnation, so A's host rejects B. It must: to A, B looks like a server that has
// lost acknowledged state. If B leads, A is stuck until another server leads, because only the leader would send it the
// newer configuration.
//
// A hears from no leader and requests pre-votes. A voter that rejects it adds a Vouch: the leader's incarnation, from a
// committed configuration that A's log cannot have. A's host then accepts entries and snapshots from B, and nothing
// else. B's votes and vote requests do not count until A's own configuration records the new incarnation. Otherwise a
// vote for one incarnation could be mistaken for a vote for the other.

// Vouch confirms the leader's incarnation: a committed configuration, at or before Index, records member ID with this
// Incarnation.
type Vouch struct {
	ID          NodeID
	Incarnation uint64 // not zero
	Index       Index  // not zero
}

// confirmLeader returns the current leader's incarnation, for a candidate whose log ends at (lastTerm, last). The
// result is zero if that log may have the configuration, or if this server is the leader, whose incarnation the
// candidate already knows.
func (r *Raft) confirmLeader(lastTerm Term, last Index) Vouch {
	c := r.members.mayBeInForce(r.commitIndex)[0]
	leader, _ := c.Member(r.leader)
	if leader.Incarnation == 0 || r.leader == r.config.ID {
		return Vouch{}
	}
	//mutant:false 2 incarnation-confirmed-to-a-newer-log
	if c.Index == 0 || !r.isOutdated(c.Index, lastTerm, last) {
		return Vouch{}
	}
	return Vouch{ID: r.leader, Incarnation: leader.Incarnation, Index: c.Index}
}

// isOutdated reports whether a log that ends at (lastTerm, last) is missing an entry that is committed here: it ends
// before index i, or in an earlier term than the last committed entry.
func (r *Raft) isOutdated(i Index, lastTerm Term, last Index) bool {
	committed, _ := r.log.term(r.commitIndex)
	return i > last || committed > lastTerm
}

// onLeaderConfirmed records a voter's report of the leader's incarnation. Reports of non-voters are ignored: they may
// know no more than this server.
func (r *Raft) onLeaderConfirmed(from NodeID, v Vouch) {
	//mutant:true 1 outdated-confirmation-accepted
	//mutant:true 2 confirmation-by-a-non-voter
	if v.Index > max(r.commitIndex, r.effects.Vouch.Index) && r.members.inForce().IsVoter(from) {
		r.effects.Vouch = v
	}
}
