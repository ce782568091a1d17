package raft

import "slices"

// Detecting a peer that has lost its log during the leader's term, because its host has removed the group and rejoined
// it (rejoin.go). The leader assumes that the peer still has the entries that it acknowledged. It must detect the loss
// and resend them.
//
// Such a peer rejects a request whose PrevLogIndex it has acknowledged. But that could also be a delayed rejection from
// before the acknowledgement. So the leader starts a round, as for reads. A second rejection that echoes this round was
// certainly sent after the acknowledgement.
//
// Commits that counted the peer stay valid, because it still votes as if it had the entries. From then on the leader
// ignores the peer's responses to earlier rounds, which may still be in flight.

// doubt is a leader's suspicion that a peer has lost its log.
type doubt struct {
	round uint64 // the round started to confirm it, or zero if there is no suspicion
	match Index  // the peer's matchIndex then
}

// suspectLostLog handles a rejection whose PrevLogIndex p has acknowledged. It resets p once the loss is certain.
func (r *Raft) suspectLostLog(p *peer, m AppendEntriesReply) {
	switch {
	//mutant:false 2 loss-confirmed-by-an-earlier-round
	case m.PrevLogIndex == 0 || p.doubt.round > m.ReadSeq:
	// The rejection is for an earlier term's request, or predates the round.
	case p.doubt.round > 0 && m.PrevLogIndex <= p.doubt.match:
		//mutant:skip lost-log-keeps-its-progress
		r.resetPeer(p)
	default:
		r.startRoundForAll()
		p.doubt = doubt{round: r.reads.round, match: p.matchIndex}
	}
}

// resetPeer discards the progress of a peer that has lost its log.
func (r *Raft) resetPeer(p *peer) {
	r.event(EventLostLog, p.id, p.matchIndex)
	if p.removedBy != 0 { // a removed member without a log needs no notification
		r.peers = slices.DeleteFunc(r.peers, func(o *peer) bool { return o == p })
		return
	}
	fresh := newPeer(p.id, r.log.last+1, r.ticks)
	//mutant:skip acknowledgement-outlives-its-log
	fresh.heard, fresh.since = true, p.doubt.round
	*p = *fresh
}

// DurableCommit returns the last entry that is both committed and locally durable. A host can store it, to detect after
// a restart that a leader is missing it.
func (r *Raft) DurableCommit() (Index, Term) {
	//mutant:min 1 durable-commit-not-durable
	//mutant:min 2 durable-commit-not-committed
	i := min(r.commitIndex, r.disk.index)
	if t, ok := r.log.term(i); ok {
		return i, t
	}
	return 0, 0
}

// contradictsCompacted reports whether entry i is compacted and cannot have had term t, since terms never decrease.
func (r *Raft) contradictsCompacted(i Index, t Term) bool {
	return i > 0 && i < r.log.first && t > r.log.baseTerm
}
