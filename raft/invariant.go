package raft

import "github.com/balsa-raft/balsa/internal/base/must"

// The invariants of a single server. checkState checks one state, and checkStep the transition between two. They run
// whenever effects are drained, in production too, so a server that violates one emits nothing. The simulator checks
// the properties that span servers (Figure 3.2).

// checkedState is the state that checkStep keeps from its previous call.
type checkedState struct {
	term        Term
	votedFor    NodeID
	role        Role
	leader      NodeID
	commitIndex Index
	lastApplied Index
	lastIndex   Index
}

func (r *Raft) state() checkedState {
	return checkedState{
		term: r.currentTerm, votedFor: r.votedFor, role: r.role, leader: r.leader,
		commitIndex: r.commitIndex, lastApplied: r.lastApplied, lastIndex: r.log.last,
	}
}

// checkState asserts the invariants of the current state.
func (r *Raft) checkState() {
	d := &r.disk
	must.Be2(r.log.lastTerm() <= r.currentTerm,
		"the log's terms do not exceed currentTerm: %d <= %d", r.log.lastTerm(), r.currentTerm)
	must.Be2(r.commitIndex <= r.log.last, "commitIndex %d <= last index %d", r.commitIndex, r.log.last)
	must.Be2(r.lastApplied <= r.applying, "lastApplied %d <= last index issued to apply %d", r.lastApplied, r.applying)
	must.Be2(r.applying <= r.commitIndex, "only committed entries are applied: %d <= %d", r.applying, r.commitIndex)
	must.Be2(r.applying <= max(d.index, r.log.first-1),
		"only durable entries are applied: %d <= %d", r.applying, d.index)
	must.Be2(d.index <= d.lastHanded,
		"durable index %d <= last index issued in a save %d", d.index, d.lastHanded)
	must.Be2(d.lastHanded <= r.log.last,
		"last index issued in a save %d <= last index %d", d.lastHanded, r.log.last)
	must.Be2(r.log.cache.next() == r.log.last+1,
		"the log's next index %d == the cache's next index %d", r.log.last+1, r.log.cache.next())
	first := r.members.configurations[0].Index
	must.Be2(first <= r.commitIndex, "the oldest configuration is committed: %d <= %d", first, r.commitIndex)
	must.Be2((r.role == Leader) == (r.leader == r.config.ID),
		"the known leader is this server exactly if its role is leader: leader %x, role %d", r.leader, r.role)
	if r.role == Leader {
		r.checkLeader()
	}
	if r.role == Candidate {
		must.Be1(r.votedFor == r.config.ID, "a candidate votes for itself, not for member %x", r.votedFor)
	}
}

func (r *Raft) checkLeader() {
	must.Be1(r.votedFor == r.config.ID, "a leader voted for itself, not for member %x", r.votedFor)
	must.Be1(r.termIsDurable(), "a leader's term %d and vote are durable", r.currentTerm)
	must.Be1(!r.isBehindLostLog(), "a leader has reached its lost log position %d", r.lostLog.LastIndex)
	must.Be2(r.log.lastTerm() == r.currentTerm,
		"a leader's log ends in its term %d, not in %d", r.currentTerm, r.log.lastTerm())
	for _, p := range r.peers {
		must.Be2(p.matchIndex < p.nextIndex, "matchIndex %d is below nextIndex %d", p.matchIndex, p.nextIndex)
		must.Be2(p.nextIndex <= r.log.last+1, "nextIndex %d <= last index %d + 1", p.nextIndex, r.log.last)
		must.Be2((len(p.inflight) == 0) == (p.inflightBytes == 0),
			"in-flight requests (%d) and bytes (%d) are both zero or both positive", len(p.inflight), p.inflightBytes)
		if n := len(p.inflight); n > 1 {
			must.Be2(p.inflightBytes-p.inflight[n-1].bytes < r.config.InflightBytesMax,
				"only the last request exceeds the window of %d bytes: %d bytes are in flight",
				r.config.InflightBytesMax, p.inflightBytes)
		}
	}
	n, _ := r.members.quorum.index(r.scratch, r.reached)
	must.Be2(n <= r.commitIndex || !r.log.has(r.currentTerm, n),
		"advanceCommitIndex is called everywhere it needs to be: %d <= %d", n, r.commitIndex)
}

// checkStep asserts the invariants of the transition since its last call.
func (r *Raft) checkStep() {
	was, is := r.previous, r.state()
	r.checkState()
	must.Be2(was.term <= is.term, "currentTerm is monotonic: %d <= %d", was.term, is.term)
	must.Be2(was.commitIndex <= is.commitIndex, "commitIndex is monotonic: %d <= %d", was.commitIndex, is.commitIndex)
	must.Be2(was.lastApplied <= is.lastApplied, "lastApplied is monotonic: %d <= %d", was.lastApplied, is.lastApplied)
	if was.term == is.term {
		must.Be2(was.votedFor == 0 || was.votedFor == is.votedFor,
			"one vote per term: member %x, then member %x", was.votedFor, is.votedFor)
		must.Be2(was.role != Leader || is.role != Leader || was.lastIndex <= is.lastIndex,
			"a leader only appends: its last index was %d, and is %d", was.lastIndex, is.lastIndex)
		must.Be2(was.role != Leader || is.role == Leader || is.leader == 0,
			"a leader that steps down in its term %d has no leader in that term: member %x", is.term, is.leader)
		must.Be2(was.leader == 0 || is.leader == 0 || was.leader == is.leader,
			"one leader per term: member %x, then member %x", was.leader, is.leader)
	}
	r.previous = is
}
