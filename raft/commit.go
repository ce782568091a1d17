package raft

// Committing: §3.6.2.

// advanceCommitIndex is the figure's rule for leaders, and AdvanceCommitIndex in raft.tla: if there exists an N
// such that N > commitIndex, a majority of matchIndex[i] >= N, and log[N].term == currentTerm, set commitIndex =
// N.
//
// The last condition is what figure 3.7 shows: an entry of an earlier term can be on a majority and still be
// overwritten. It is committed together with the first entry of this term after it.
func (r *Raft) advanceCommitIndex() {
	var n Index
	n, r.scratch = r.members.quorum.index(r.scratch, r.reached)
	//mutant:true 2 commit-old-term-by-counting
	//mutant:true 1 commit-index-regresses
	if n > r.commitIndex && r.log.has(r.currentTerm, n) {
		if c := r.members.inForce(); c.Index > r.commitIndex && c.Index <= n {
			r.commitDue = n // announce it now: a departing server may never learn of a later commit
		}
		r.commitIndex = n
		r.releaseEarlyReads()
	}
	r.proposals.release(&r.log, min(r.commitIndex, r.disk.index))
}

// hasCommittedInTerm reports whether this leader has committed an entry of its own term. Until then it does not know
// what earlier leaders have committed.
func (r *Raft) hasCommittedInTerm() bool {
	//mutant:true first-commit-assumed
	//mutant:replace r.commitIndex r.disk.index durable-entry-counts-as-first-commit
	return r.commitIndex >= r.proposals.termFirst
}

// reached returns matchIndex[id]. For the leader itself that is its last durable index, because it writes to disk in
// parallel with the followers (§10.2.1).
func (r *Raft) reached(id NodeID) Index {
	if id == r.config.ID {
		//mutant:replace r.disk.index r.log.last leader-counts-its-last-index
		return r.disk.index
	}
	return r.peer(id).matchIndex
}
