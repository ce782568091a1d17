package raft

import "slices"

// Servers that would bootstrap a cluster a second time.
//
// A server that is started with the cluster's first configuration, and has an empty log, believes that the cluster
// has not been bootstrapped yet. If it has lost its disk, that is wrong. A quorum of such servers would bootstrap the
// cluster anew, beside the one that exists. They need not have lost their disks at the same time, nor be members any
// more.
//
// So a server that knows of a commit says so to candidates with empty logs. From then on these neither stand for
// election nor vote for each other, as long as their logs are empty. Nothing is lost by that: a server that lacks
// the first committed entry cannot be elected (§3.6.3).

// isFounded reports whether this server knows that something was committed in this cluster.
func (r *Raft) isFounded() bool { return r.founded || r.commitIndex > 0 }

// lateToBootstrap reports whether a log that ends at last is empty, although the cluster has been bootstrapped.
func (r *Raft) lateToBootstrap(last Index) bool {
	return last == 0 && r.isFounded()
}

// refusal is the response to a candidate that gets no vote. It says what the candidate may not know: that it waits in
// vain, or with which data directory the leader is known.
func (r *Raft) refusal(from NodeID, m RequestVote) RequestVoteReply {
	return RequestVoteReply{
		Term: r.currentTerm, PreVote: m.PreVote,
		Founded: r.lateToBootstrap(m.LastLogIndex), Stranger: r.strangerSince(from, m.LastLogTerm, m.LastLogIndex),
		Leader: r.vouch(m.LastLogTerm, m.LastLogIndex),
	}
}

// strangerSince returns the index of the committed configuration without the candidate, or zero if the candidate
// may be a member. The candidate's log ends with entry last, of lastTerm.
//
// The candidate is no member if no configuration that may be in force names it, and if its log cannot hold a later
// one that added it again: it lacks the committed one, ends in an earlier term than the committed entries, or is a
// prefix of this server's log. The candidate ignores the response if it has itself committed that entry by then.
//
// Without a leader this server may have missed the candidate's addition, so it reports only one with an empty log.
//
// The first configuration, at index zero, proves nothing: a new server starts with an empty one.
func (r *Raft) strangerSince(id NodeID, lastTerm Term, last Index) Index {
	of := r.members.mayBeInForce(r.commitIndex)
	member := slices.ContainsFunc(of, func(c ConfigurationAt) bool { _, ok := c.Member(id); return ok })
	committed, _ := r.log.term(r.commitIndex)
	prefix := r.log.has(lastTerm, last) || last <= r.commitIndex && lastTerm <= committed // the entry may be compacted
	if member || !prefix && !r.isOutdated(of[0].Index, lastTerm, last) || last > 0 && !r.hearsLeader() {
		return 0
	}
	return of[0].Index
}

// askWhetherMember asks the voters for pre-votes, but never stands for election, whatever they respond. It is for a
// server that hears no leader, and is no voter or too late to bootstrap the cluster. The server may wait in vain,
// or for a leader that its host rejects (vouch.go). The responses say so.
func (r *Raft) askWhetherMember() {
	if r.leader != 0 {
		r.becomeFollower(0) // what waits here for the leader must not wait for ever
	}
	r.resetElectionTimer()
	if r.role == Follower {
		r.votesRefused = map[NodeID]bool{}
	}
	r.requestVotes(RequestVote{Term: r.currentTerm + 1, PreVote: true})
}

// believesRemoval reports whether this server accepts that it is no member by the configuration at index since.
//
// A server whose own log does not make it a member has been removed, or is still catching up with its addition. A voter
// may be catching up with that too, so it takes a quorum. The same holds if the server has committed its removal, and
// has a later addition that may never be committed.
func (r *Raft) believesRemoval(from NodeID, since Index) bool {
	member := r.takesPart(func(Member) bool { return true })
	_, committed := r.members.mayBeInForce(r.commitIndex)[0].Member(r.config.ID)
	switch {
	case since == 0:
		return false
	case r.log.last == 0 || r.lacksFormer() || member && (committed || since > r.commitIndex):
		return since > r.commitIndex // otherwise this server knows of a later configuration
	case r.role != Follower || r.votesRefused == nil: // a leader has contacted it since it asked
		return false
	}
	r.votesRefused[from] = true
	return r.members.quorum.has(func(id NodeID) bool { return r.votesRefused[id] })
}

// hearOfCluster records what a voter says of the cluster: that it has been bootstrapped, and that this server is no
// member.
func (r *Raft) hearOfCluster(from NodeID, m RequestVoteReply) {
	if r.lacksFormer() && r.log.last == 0 {
		m.Stranger = 0 // it may well have been removed from the members, and waits to be added again
	}
	if r.wasMember() && m.Stranger <= r.former.LastIndex {
		m.Stranger = 0 // the previous log had a later configuration
	}
	if r.believesRemoval(from, m.Stranger) {
		r.effects.Stranger = from
	}
	if !m.Founded || r.log.last > 0 {
		return
	}
	r.founded = true
	if r.role == PreCandidate || r.role == Candidate {
		r.becomeFollower(0)
	}
}
