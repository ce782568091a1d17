package raft

import (
	"cmp"

	"github.com/balsa-raft/balsa/internal/base/must"
)

// Leader election: §3.4, the election restriction §3.6.1, and Pre-Vote §9.6. Leader stickiness (§4.2.3) and CheckQuorum
// (§6.2) belong together: a server that hears from a leader does not help to depose it, and a leader that does not hear
// from a quorum steps down.

func (r *Raft) resetElectionTimer() {
	r.electionElapsed = 0
	r.electionTimeout = r.config.ElectionTicks + r.config.Rand.IntN(r.config.ElectionTicks)
}

// firstElectionTimeout returns the election timeout after a start. It is shorter than usual, because a pre-vote does
// not disrupt an existing leader. A sole voter campaigns on the first tick.
func (r *Raft) firstElectionTimeout() int {
	if voters := r.members.quorum.voters; len(voters) == 1 && voters[0] == r.config.ID {
		return 1
	}
	return r.config.HeartbeatTicks + r.config.Rand.IntN(r.config.ElectionTicks/2)
}

// hearsLeader reports whether this server has heard from the current leader within the minimum election timeout (leader
// stickiness, §4.2.3). Otherwise a server that is partitioned only from the leader could depose it repeatedly.
func (r *Raft) hearsLeader() bool {
	if r.role == Leader {
		return true // without a quorum it would have stepped down
	}
	return r.leader != 0 && !r.leaderUnreachable && r.electionElapsed < r.config.ElectionTicks
}

// onElectionTimeout is the figure's rule for followers and candidates: if the election timeout elapses without hearing
// from a leader or granting a vote, start an election (§3.4).
func (r *Raft) onElectionTimeout() {
	switch {
	//mutant:false campaign-after-a-missed-bootstrap
	case r.missedCommit(r.log.last):
		r.queryMembership()
	//mutant:true timeout-makes-anyone-campaign
	case r.mayStand():
		if !r.stalled() { // a stalled disk cannot persist our vote, so each attempt would waste a term
			r.startPreVote()
		}
	case r.mayVote() || r.log.last > 0:
		r.queryMembership()
	case r.wasMember():
		r.queryMembership() // a quiesced group does not know that this server has lost its log
	case r.leader != 0:
		r.becomeFollower(0) // otherwise pending requests would wait for the leader forever
	}
}

// startPreVote asks the other voters whether this server could win an election. It increments its term, which disrupts
// all others, only if it could (§9.6).
func (r *Raft) startPreVote() {
	r.becomeCandidate(PreCandidate)
	r.eventIn(r.currentTerm+1, EventPreCandidate, 0, 0)
	r.votesGranted[r.config.ID] = true
	if r.electionWon() { // a group of one
		r.startElection(false)
		return
	}
	r.requestVotes(RequestVote{Term: r.currentTerm + 1, PreVote: true})
	if r.leadsFirst() {
		r.electionTimeout = r.config.HeartbeatTicks // retry soon: the others may still be starting
	}
}

// startElection is the figure's rule for candidates: increment currentTerm, vote for self, reset the election
// timer, send RequestVote to all other servers. With transfer, the leader has asked for the election.
func (r *Raft) startElection(transfer bool) {
	must.Be1(transfer || !r.hasPromised(),
		"no vote breaks a promise, not even one for itself in term %d", r.currentTerm+1)
	r.rivals.campaignTicks = r.electionElapsed
	if transfer {
		r.rivals.campaignTicks = r.config.ElectionTicks / 4 // no pre-vote has measured it
	}
	r.currentTerm++
	//mutant:skip own-vote-not-recorded
	r.votedFor = r.config.ID
	r.becomeCandidate(Candidate)
	r.event(EventCandidate, 0, 0)
	r.requestVotes(RequestVote{Term: r.currentTerm, Transfer: transfer})
	// Our own vote counts when it is on disk, like any other: see countOwnVote.
}

func (r *Raft) becomeCandidate(role Role) {
	r.leaveRole()
	r.role = role
	r.votesGranted = map[NodeID]bool{}
	r.votesDenied = map[NodeID]bool{}
	r.resetElectionTimer()
}

// voteRequest completes m with this server's ID and log position.
func (r *Raft) voteRequest(m RequestVote) RequestVote {
	m.CandidateID = r.config.ID
	m.LastLogIndex, m.LastLogTerm = r.log.last, r.log.lastTerm()
	return m
}

func (r *Raft) requestVotes(m RequestVote) {
	m = r.voteRequest(m)
	c := r.lastKnownConfiguration()
	for _, id := range c.ids(func(m Member) bool { return m.Suffrage == Voter || m.Old == Voter }) {
		switch {
		case id == r.config.ID:
		//mutant:true vote-requested-before-sync
		case m.PreVote:
			r.send(id, m)
		default:
			r.sendWhenTermDurable(id, m)
		}
	}
}

// onRequestVote is the receiver of Figure 3.1's RequestVote RPC. The numbers are the figure's steps.
func (r *Raft) onRequestVote(from NodeID, m RequestVote) {
	if r.isBoundToLeader(m) {
		// Not in the figure: a server that hears a current leader, or has made it a promise, neither votes nor
		// adopts the term (§4.2.3, §6.4.1).
		r.eventIn(m.Term, EventVoteRefused, from, 0)
		if reply := r.voteRejection(from, m); reply.Founded || reply.Stranger != 0 || reply.Leader.ID != 0 {
			r.sendWhenTermDurable(from, reply) // otherwise the candidate waits forever, or for a leader that it rejects
		}
		return
	}
	if m.PreVote {
		r.onPreVote(from, m)
		return
	}
	r.updateTerm(m.Term)

	// 1. Reply false if term < currentTerm (§3.3).
	// 2. If votedFor is null or candidateId, and the candidate's log is at least as up-to-date as the receiver's log,
	//    grant the vote (§3.4, §3.6).
	//mutant:true vote-twice-in-a-term
	voteIsFree := r.votedFor == 0 || r.votedFor == from
	//mutant:true 1 vote-in-a-stale-term
	//mutant:true 3 vote-without-restrictions
	grant := m.Term == r.currentTerm && voteIsFree && r.maySupport(m)
	if !grant {
		r.noteRival(m)
		r.eventIn(m.Term, EventVoteRefused, from, 0)
		r.sendWhenTermDurable(from, r.voteRejection(from, m))
		return
	}
	//mutant:skip vote-not-recorded
	r.votedFor = from
	r.resetElectionTimer()
	r.event(EventVoted, from, 0)
	r.sendWhenTermDurable(from, RequestVoteReply{Term: r.currentTerm, VoteGranted: true})
}

// isBoundToLeader reports whether leader stickiness or a promise rules out m. A transfer overrides both.
func (r *Raft) isBoundToLeader(m RequestVote) bool {
	if m.Transfer {
		return false
	}
	//mutant:false vote-despite-a-leader
	if m.Term > r.currentTerm && r.hearsLeader() {
		return true
	}
	//mutant:false 2 vote-during-a-lease
	return m.Term >= r.currentTerm && r.hasPromised()
}

// maySupport is the part of the decision that votes and pre-votes share: this server may vote, and the candidate has
// every entry that it may have acknowledged (§3.6.1).
func (r *Raft) maySupport(m RequestVote) bool {
	switch {
	//mutant:false vote-for-a-stale-log
	case !r.log.upToDate(m.LastLogTerm, m.LastLogIndex):
		return false
	//mutant:false vote-ignores-the-lost-log
	case r.lostLog.isAhead(m.LastLogTerm, m.LastLogIndex):
		return false
	//mutant:false vote-for-a-second-bootstrap
	case r.missedCommit(m.LastLogIndex):
		return false
	}
	//mutant:true vote-by-a-non-member
	return r.mayVote()
}

// onPreVote responds whether the sender of m would get our vote in m.Term. It changes no persistent state: a
// pre-vote is not binding.
func (r *Raft) onPreVote(from NodeID, m RequestVote) {
	// While the disk is stalled our vote could not be persisted and sent, so a candidate that relied on it would
	// increment the term for nothing.
	//mutant:true 1 pre-vote-in-a-stale-term
	//mutant:true 2 pre-vote-without-restrictions
	if m.Term > r.currentTerm && r.maySupport(m) && !r.stalled() {
		// The response carries the requested term. Ours may be older, and a response with an older term is dropped as
		// stale.
		r.send(from, RequestVoteReply{Term: m.Term, VoteGranted: true, PreVote: true})
		r.deferTo(m)
		return
	}
	// The rejection carries our term, so that a candidate with the better log but an older term can catch up and retry.
	// Otherwise a long log in an old term and a short log in a new one would reject each other forever.
	r.eventIn(m.Term, EventVoteRefused, from, 0)
	r.sendWhenTermDurable(from, r.voteRejection(from, m))
	r.repeatPreVote(m)
}

func (r *Raft) onRequestVoteReply(from NodeID, m RequestVoteReply) {
	requestedTerm := r.currentTerm
	if m.PreVote && m.VoteGranted {
		requestedTerm++
	} else {
		r.updateTerm(m.Term)
	}
	r.onMembershipHints(from, m)
	r.onLeaderConfirmed(from, m.Leader)
	requester := Candidate
	if m.PreVote {
		requester = PreCandidate
	}
	// A rejected pre-vote carries the voter's own term, which does not identify the campaign that it belongs to.
	stale := m.Term != requestedTerm && (m.VoteGranted || !m.PreVote)
	//mutant:false 2 stale-vote-counted
	//mutant:false 1 pre-vote-counted-as-a-vote
	if r.role != requester || stale {
		return
	}
	if m.VoteGranted {
		r.votesGranted[from] = true
	} else {
		r.votesDenied[from] = true
	}
	switch {
	case r.electionWon() && r.role == PreCandidate:
		r.startElection(false)
	case r.electionWon():
		r.becomeLeader()
	case r.electionLost():
		r.becomeFollower(0) // nothing to wait for before the next timeout
		if !m.PreVote {
			r.retryAfterSplit()
		}
	}
}

// countOwnVote adds the candidate's vote for itself once it is durable. If it were counted earlier, a server that
// crashes could lead the same term twice, with different entries.
func (r *Raft) countOwnVote() {
	//mutant:false 1 own-vote-counted-before-sync
	if !r.termIsDurable() || r.votesGranted[r.config.ID] {
		return
	}
	r.votesGranted[r.config.ID] = true
	r.rivals.campaignTicks += r.electionElapsed
	r.resetElectionTimer() // the vote requests go out only now: after a slow fsync, no time would be left
	r.retryAfterSplit()
	if r.electionWon() {
		r.becomeLeader()
	}
}

// electionWon reports whether a majority of servers has voted for this one. It counts voters, not votes.
func (r *Raft) electionWon() bool {
	return r.members.quorum.has(func(id NodeID) bool { return r.votesGranted[id] })
}

// electionLost reports whether so many voters have rejected this server that it cannot win.
func (r *Raft) electionLost() bool {
	return r.members.quorum.isBlocked(func(id NodeID) bool { return r.votesDenied[id] })
}

// becomeLeader converts to leader: initialize nextIndex to the last log index + 1 and matchIndex to 0, and append a
// no-op entry, whose commit also commits all earlier entries (§6.4).
func (r *Raft) becomeLeader() {
	r.role, r.leader = Leader, r.config.ID
	r.votesGranted, r.votesDenied, r.rivals = nil, nil, rivals{}
	r.heartbeatElapsed, r.ledSince, r.ledTerm = 0, r.ticks, r.currentTerm
	r.syncPeers()
	r.event(EventLeader, r.config.ID, 0)
	//mutant:skip first-entry-of-the-term-unknown
	r.proposals.startTerm(r.log.last + 1)
	//mutant:skip streams-survive-an-election
	r.inflow.startTerm(r.currentTerm)
	r.forwards = forwards{lastStream: r.forwards.lastStream} // drops the stream of an earlier term
	r.append(Entry{Term: r.currentTerm, Index: r.log.last + 1, Type: EntryNoop})
	r.startLeaseRound()
	//mutant:skip command-precedes-the-first-record
	r.recordIncarnations() // before any command, or probeEntries could not send it with the no-op
}

// tickLeader sends heartbeats, and makes the leader step down if it has lost its quorum (CheckQuorum, §6.2).
func (r *Raft) tickLeader() {
	heard := func(id NodeID) bool {
		p := r.peer(id)
		return id == r.config.ID || p.heardWithin(r.ticks, cmp.Or(r.config.StepDownTicks, r.config.ElectionTicks))
	}
	//mutant:false leader-stays-without-a-quorum
	if !r.members.quorum.has(heard) {
		r.event(EventQuorumLost, 0, 0)
		r.becomeFollower(0)
		return
	}
	r.commitDue = r.commitIndex
	r.tickTransfer()
	if r.role != Leader {
		return
	}
	r.tickStateless()
	r.tickPlacement()
	r.heartbeatElapsed++
	if r.heartbeatElapsed >= r.config.HeartbeatTicks {
		r.heartbeatElapsed = 0
		r.startLeaseRound()
		for _, p := range r.peers {
			if !p.isBusy(r.ticks, r.config.HeartbeatTicks/2) {
				p.heartbeat()
			}
		}
	}
}
