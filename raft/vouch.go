package raft

// Confirming the leader's incarnation (its new data directory).
//
// Suppose that server B is removed and added again with an empty data directory while server A is offline. A's
// configuration still records B's old directory, so A's host rejects B. It must: to A, B looks like a server that has
// lost what it had acknowledged. If B leads, A is stuck until another server leads, because only the leader would
// send it the newer configuration.
//
// A hears no leader and asks the voters for pre-votes. A voter that rejects it adds a Vouch: the data directory with
// which the leader is known, by a committed configuration that A's log cannot have. A's host then accepts entries
// and snapshots from B, and nothing else. B's votes and its requests for votes do not count until A's own
// configuration records the new directory. Otherwise a vote for one directory could be taken for a vote for the other.

// Vouch confirms the leader's incarnation: it says that member ID is known with data directory Incarnation. The
// configuration that says so is committed, and is at entry Index or before it.
type Vouch struct {
	ID          NodeID
	Incarnation uint64 // not zero
	Index       Index  // not zero
}

// vouch returns what a candidate should know of the leader that this server hears. The candidate's log ends with
// entry last, of lastTerm. The result is zero if that log may have the configuration, or if this server is the
// leader: the candidate knows its data directory.
func (r *Raft) vouch(lastTerm Term, last Index) Vouch {
	c := r.members.mayBeInForce(r.commitIndex)[0]
	leader, _ := c.Member(r.leader)
	if leader.Incarnation == 0 || r.leader == r.config.ID || c.Index == 0 || !r.isOutdated(c.Index, lastTerm, last) {
		return Vouch{}
	}
	return Vouch{ID: r.leader, Incarnation: leader.Incarnation, Index: c.Index}
}

// isOutdated reports whether a log that ends with entry last, of lastTerm, lacks something that is committed here:
// it ends before entry i, or in an earlier term than the last committed entry.
func (r *Raft) isOutdated(i Index, lastTerm Term, last Index) bool {
	committed, _ := r.log.term(r.commitIndex)
	return i > last || committed > lastTerm
}

// hearVouch records what a voter says of the leader's data directory. The word of other servers does not count: they
// may know no more of it than this one.
func (r *Raft) hearVouch(from NodeID, v Vouch) {
	if v.Index > max(r.commitIndex, r.effects.Vouch.Index) && r.members.inForce().IsVoter(from) {
		r.effects.Vouch = v
	}
}
