package raft

// The first leader of a new group. Without Config.FirstLeader it is elected after about an election timeout. With it,
// the group is available as soon as a quorum of its initial members has started.

// isNew reports whether this server has never heard from its group or started an election.
func (r *Raft) isNew() bool { return r.currentTerm == 0 && r.log.last == 0 && !r.isBootstrapped() }

// leadsFirst reports whether this server is the designated first leader of a new group.
func (r *Raft) leadsFirst() bool { return r.config.FirstLeader == r.config.ID && r.isNew() }

// startFirstElection runs once, on the first call of Effects. The designated first leader starts a pre-vote
// immediately. Members that start later have missed its request, so they send an unsolicited pre-vote.
func (r *Raft) startFirstElection() {
	if r.started {
		return
	}
	r.started = true
	first := r.config.FirstLeader
	//mutant:false 2 first-election-repeated
	if first == 0 || !r.isNew() {
		return
	}
	switch {
	//mutant:false 1 first-election-by-a-replacement
	case !r.mayStand() || !r.members.inForce().IsVoter(first):
	case r.leadsFirst():
		r.startPreVote()
	default:
		r.send(first, RequestVoteReply{Term: 1, VoteGranted: true, PreVote: true})
	}
}
