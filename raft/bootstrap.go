package raft

import "slices"

// Preventing a duplicate bootstrap.
//
// A server that starts with the initial configuration and an empty log assumes that the cluster has not been
// bootstrapped yet. That is wrong if it has lost its disk. A quorum of such servers would bootstrap a second cluster
// next to the existing one. They need not have lost their disks at the same time, or still be members.
//
// So a server that knows of a commit reports that to candidates with empty logs. From then on they neither campaign nor
// vote for each other while their logs are empty. This costs no availability: a server without the first committed
// entry cannot be elected (§3.6.3).

// isBootstrapped reports whether this server knows that the cluster has committed an entry.
func (r *Raft) isBootstrapped() bool { return r.bootstrapped || r.commitIndex > 0 }

// missedBootstrap reports whether a log with this last index is empty although the cluster is bootstrapped.
func (r *Raft) missedBootstrap(last Index) bool {
	return last == 0 && r.isBootstrapped()
}

// missedCommit reports whether a log with this last index is known to lack a committed entry, so that only a server
// that has lost its disk would complete a quorum for it. Once all voters are recorded, hosts reject such a server.
func (r *Raft) missedCommit(last Index) bool {
	//mutant:false 2 reported-commit-ignored
	return r.missedBootstrap(last) || last < r.reportedCommit && r.mayMistakeVoter()
}

// mayMistakeVoter reports whether this server would take a voter that has lost its disk for one that starts late. With
// UnsafeRejoin that is intended.
func (r *Raft) mayMistakeVoter() bool {
	c := r.lastKnownConfiguration()
	isUnrecorded := func(m Member) bool { return m.Incarnation == 0 && c.IsVoter(m.ID) }
	return r.config.Incarnation != 0 && !r.config.UnsafeRejoin && slices.ContainsFunc(c.Members, isUnrecorded)
}

// voteRejection builds the response that denies a vote. It includes what the candidate may not know: that the cluster
// is bootstrapped, that the candidate was removed, and the leader's incarnation.
func (r *Raft) voteRejection(from NodeID, m RequestVote) RequestVoteReply {
	return RequestVoteReply{
		Term: r.currentTerm, PreVote: m.PreVote,
		Founded: r.missedBootstrap(m.LastLogIndex), Stranger: r.removalIndex(from, m.LastLogTerm, m.LastLogIndex),
		Leader: r.confirmLeader(m.LastLogTerm, m.LastLogIndex),
	}
}

// removalIndex returns the index of the committed configuration without the candidate, or zero if the candidate may be
// a member. The candidate's log ends at (lastTerm, last).
//
// The candidate is not a member if no configuration that may be in force lists it, and its log cannot hold a later one
// that re-added it. That is so if its log is missing the committed configuration, ends in an earlier term than the
// committed entries, or is a prefix of this server's log. The candidate ignores the response if it has committed that
// index by then.
//
// Without a leader this server may have missed the candidate's addition, so it then reports only candidates with an
// empty log.
//
// The initial configuration, at index zero, proves nothing: a joining server starts with an empty one.
func (r *Raft) removalIndex(id NodeID, lastTerm Term, last Index) Index {
	configs := r.members.mayBeInForce(r.commitIndex)
	member := slices.ContainsFunc(configs, func(c ConfigurationAt) bool { _, ok := c.Member(id); return ok })
	//mutant:false member-reported-as-removed
	if member {
		return 0
	}
	//mutant:false removal-reported-to-a-newer-log
	if !r.isPrefix(lastTerm, last) && !r.isOutdated(configs[0].Index, lastTerm, last) {
		return 0
	}
	//mutant:false removal-reported-without-a-leader
	if last > 0 && !r.hearsLeader() {
		return 0
	}
	return configs[0].Index
}

// isPrefix reports whether a log that ends at (lastTerm, last) has nothing that is newer than this server's log.
func (r *Raft) isPrefix(lastTerm Term, last Index) bool {
	committed, _ := r.log.term(r.commitIndex)
	withinCommitted := last <= r.commitIndex && lastTerm <= committed // the entry may be compacted
	return withinCommitted || r.log.has(lastTerm, last)
}

// queryMembership requests pre-votes, but never campaigns, whatever the responses. It is for a server that has no
// leader, and either is not a voter or has missed a commit. The responses reveal whether it was removed, has lost
// its disk, or is waiting for a leader that its host rejects (incarnation_confirm.go).
func (r *Raft) queryMembership() {
	if r.leader != 0 {
		r.becomeFollower(0) // otherwise pending requests would wait for the leader forever
	}
	r.resetElectionTimer()
	if r.role == Follower {
		r.votesDenied = map[NodeID]bool{}
	}
	r.requestVotes(RequestVote{Term: r.currentTerm + 1, PreVote: true})
}

// acceptsRemoval counts a report that the configuration at index since excludes this server, and reports whether the
// server now accepts its removal.
//
// A server that is not a member according to its own log has been removed, or has not yet received the entry that adds
// it. A voter may be missing that entry too, so a quorum must confirm the removal. The same holds if the server has
// committed its removal, and has a later addition that may never be committed.
func (r *Raft) acceptsRemoval(from NodeID, since Index) bool {
	member := r.isListedAs(func(Member) bool { return true })
	_, committed := r.members.mayBeInForce(r.commitIndex)[0].Member(r.config.ID)
	lacksLog := r.log.last == 0 || r.isBehindLostLog()
	knowsItsAddition := member && (committed || since > r.commitIndex)
	switch {
	case since == 0:
		return false
	case lacksLog || knowsItsAddition:
		//mutant:true outdated-removal-accepted
		return since > r.commitIndex // otherwise this server knows of a later configuration
	case r.role != Follower || r.votesDenied == nil: // a leader has contacted it since it asked
		return false
	}
	r.votesDenied[from] = true
	//mutant:true removal-accepted-without-a-quorum
	return r.members.quorum.has(func(id NodeID) bool { return r.votesDenied[id] })
}

// onMembershipHints handles two hints in a vote response: that the cluster is bootstrapped, and that this server is not
// a member.
func (r *Raft) onMembershipHints(from NodeID, m RequestVoteReply) {
	//mutant:false rejoining-member-accepts-removal
	if r.isBehindLostLog() && r.log.last == 0 {
		m.Stranger = 0 // it may have been removed on purpose, and be waiting to be re-added
	}
	//mutant:false removal-ignores-the-lost-log
	if r.wasMember() && m.Stranger <= r.lostLog.LastIndex {
		m.Stranger = 0 // the previous log had a later configuration
	}
	removed := r.acceptsRemoval(from, m.Stranger)
	if removed {
		r.effects.Stranger = from
	}
	if !m.Founded || r.log.last > 0 {
		return
	}
	//mutant:skip bootstrap-hint-ignored
	r.bootstrapped = true
	//mutant:false 1 pre-vote-survives-a-bootstrap-hint
	//mutant:false 2 election-survives-a-bootstrap-hint
	if r.role == PreCandidate || r.role == Candidate {
		r.becomeFollower(0)
	}
}
