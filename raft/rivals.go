package raft

import "cmp"

// Avoiding and resolving split votes: not in the thesis, which relies on timeouts that are spread over many round
// trips. "Split votes" in the package documentation has the argument. These rules change only when a server campaigns.

// rivals is what a server remembers of the other candidates since it last knew a leader. It lets one with a better
// chance campaign first, and backs off after a split vote.
type rivals struct {
	deferredFor Term // this server has let another campaign first for this term
	splitIn     Term // it was one of several candidates of this term
	splits      int  // the number of split votes, on which the backoff depends
	// campaignTicks is how long its last pre-vote and the fsync of its vote took. A rival's votes take about as long.
	campaignTicks int
}

// splitDoublings bounds the backoff after repeated splits. The election timeout bounds it too.
const splitDoublings = 8

func (r *Raft) hasDeferred() bool { return r.rivals.deferredFor == r.currentTerm+1 }

// deferTo postpones this server's campaign, after it has granted the pre-vote m.
func (r *Raft) deferTo(m RequestVote) {
	switch {
	//mutant:false deference-without-a-bound
	case r.hasDeferred():
		return // the rival may be unable to win
	//mutant:false 1 deference-to-a-learner
	case !r.isNewVoter(m.CandidateID) || r.leadsFirst():
		return
	//mutant:true 2 both-rivals-yield
	//mutant:false 2 no-rival-yields
	case r.role == PreCandidate && r.isOutrankedBy(m):
		r.becomeFollower(0)
		r.electionTimeout = 0
	case r.role == PreCandidate:
		return
	}
	r.rivals.deferredFor = r.currentTerm + 1
	if until := r.electionElapsed + r.config.ElectionTicks/2; r.electionTimeout < until {
		//mutant:skip campaign-after-granting-a-pre-vote
		r.electionTimeout = until + r.config.Rand.IntN(r.config.HeartbeatTicks)
	}
}

// isOutrankedBy compares two pre-candidates in a way on which both agree. The last criterion varies, or one host would
// win the elections of all its groups.
func (r *Raft) isOutrankedBy(m RequestVote) bool {
	const scatter = 0x9e3779b97f4a7c15 // odd, so that no two IDs have the same rank
	rank := func(id NodeID) uint64 {
		return (uint64(id) ^ (uint64(m.Term)+uint64(m.LastLogIndex))*scatter) * scatter
	}
	return cmp.Or(
		cmp.Compare(m.LastLogTerm, r.log.lastTerm()), cmp.Compare(m.LastLogIndex, r.log.last),
		cmp.Compare(r.priority(m.CandidateID), r.priority(r.config.ID)),
		cmp.Compare(rank(m.CandidateID), rank(r.config.ID)),
	) > 0
}

// repeatPreVote asks a rival with a shorter log again. It may have ignored the first request, because it had not yet
// noticed that the leader is gone.
func (r *Raft) repeatPreVote(m RequestVote) {
	id := m.CandidateID
	awaited := r.role == PreCandidate && r.isNewVoter(id) && !r.votesGranted[id]
	//mutant:false 1 ignored-pre-vote-not-repeated
	if awaited && !r.log.upToDate(m.LastLogTerm, m.LastLogIndex) {
		r.send(id, r.voteRequest(RequestVote{Term: r.currentTerm + 1, PreVote: true}))
	}
}

// noteRival handles the vote request of another candidate.
func (r *Raft) noteRival(m RequestVote) {
	if r.role != Candidate || m.Term != r.currentTerm || r.rivals.splitIn == r.currentTerm {
		return
	}
	r.rivals.splitIn, r.rivals.splits = r.currentTerm, r.rivals.splits+1
	if r.votesGranted[r.config.ID] { // otherwise its own requests have not gone out yet
		r.retryAfterSplit()
	}
}

// retryAfterSplit shortens the election timeout of a candidate that has a rival. It leaves the rival time to win, and
// to say so.
func (r *Raft) retryAfterSplit() {
	s := &r.rivals
	//mutant:true split-waits-for-a-timeout
	if s.splits == 0 || s.splitIn != r.currentTerm {
		return
	}
	wait := (2*s.campaignTicks + r.config.HeartbeatTicks) << min(s.splits-1, splitDoublings)
	r.electionTimeout = min(r.electionTimeout, r.electionElapsed+wait+r.config.Rand.IntN(r.config.HeartbeatTicks))
}
