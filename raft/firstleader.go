package raft

// The first leader of a new group. Without Config.FirstLeader it comes after an election timeout or so. With it the
// group serves as soon as a quorum of its initial members has started.

// isNew reports whether this server has never heard from its group or started an election.
func (r *Raft) isNew() bool { return r.currentTerm == 0 && r.log.last == 0 && !r.isFounded() }

// leadsFirst reports whether this server is to lead a group that has not started yet.
func (r *Raft) leadsFirst() bool { return r.config.FirstLeader == r.config.ID && r.isNew() }

// begin is called with each Effects, and does something with the first. The first leader asks the others at once
// whether it can win an election. Those that start later have missed the question, so they respond unasked.
func (r *Raft) begin() {
	if r.begun {
		return
	}
	r.begun = true
	first := r.config.FirstLeader
	switch {
	case first == 0 || !r.isNew() || !r.mayStand() || !r.members.inForce().IsVoter(first):
	case r.leadsFirst():
		r.startPreVote()
	default:
		r.send(first, RequestVoteReply{Term: 1, VoteGranted: true, PreVote: true})
	}
}
