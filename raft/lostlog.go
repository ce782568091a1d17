package raft

import "slices"

// Peers that have lost their log in the term of a leader that knows them: their host has removed the group, and has
// joined it again (former.go). The leader believes that such a peer has what it acknowledged. It must find out, and
// send that again.
//
// The peer rejects entries after one that it has acknowledged. But a rejection from before the acknowledgement can come
// late. So the leader starts a round, as for reads. If the peer rejects once more, and has seen that round, it has done
// so after the acknowledgement.
//
// What the leader has counted meanwhile is no mistake: the peer still votes as if it had the entries. From then on the
// leader counts only what the peer says after it has seen that round. What it said before may still be on its way.

// doubt is what a leader remembers when it doubts that a peer still has its log.
type doubt struct {
	round uint64 // that has started because of it; zero: there was no doubt
	match Index  // the peer's matchIndex then
}

// hasLostLog reports whether it is certain that p has lost entries that it has acknowledged. m rejects entries after
// one of them.
func (r *Raft) hasLostLog(p *peer, m AppendEntriesReply) bool {
	switch {
	case m.PrevLogIndex == 0 || p.doubt.round > m.ReadSeq:
		return false // it rejects a leader of an earlier term; or the round has not got there yet
	case p.doubt.round > 0 && m.PrevLogIndex <= p.doubt.match:
		return true
	}
	r.reads.round++ // the next Effects sends it to all
	p.doubt = doubt{round: r.reads.round, match: p.matchIndex}
	return false
}

// startOver forgets what a peer had before it lost its log.
func (r *Raft) startOver(p *peer) {
	r.event(EventLostLog, p.id, p.matchIndex)
	if p.removedBy != 0 { // there is nobody any more who would have to be notified
		r.peers = slices.DeleteFunc(r.peers, func(o *peer) bool { return o == p })
		return
	}
	anew := newPeer(p.id, r.log.last+1, r.ticks)
	anew.heard, anew.since = true, p.doubt.round
	*p = *anew
}

// DurableCommit returns the last entry that is both committed and durable here. A host can store it, to recognize a
// leader that lacks it after a restart.
func (r *Raft) DurableCommit() (Index, Term) {
	i := min(r.commitIndex, r.disk.index)
	if t, ok := r.log.term(i); ok {
		return i, t
	}
	return 0, 0
}

// contradictsCompacted reports whether entry i is compacted, and cannot have been of term t: terms never fall in a log.
func (r *Raft) contradictsCompacted(i Index, t Term) bool {
	return i > 0 && i < r.log.first && t > r.log.baseTerm
}
