package raft

// Linearizable reads without a log entry: ReadIndex, §6.4. Reads under a lease, §6.4.1, differ in one thing: a
// leader that holds a lease serves them at once. lease.go knows whether it does.

// reads is the bookkeeping of ReadIndex. On a leader, reads wait in early, next and current, in this order; on a
// follower in waiting and asked.
type reads struct {
	// On leaders. All reads that wait share a round. The leader raises ReadSeq, and once a majority has returned
	// it in this term, no other leader can have committed anything before the round started.
	early   []read // before the first commit of the term: until then commitIndex may be too old
	next    []read // for the round after the one in flight
	current []read // of the round in flight
	number  uint64 // of the round in flight
	index   Index  // commitIndex when that round started
	round   uint64 // number of the last round started in this term, by reads or for the lease

	// On followers.
	waiting []ReadID // the leader has not been asked for these yet
	strict  bool     // one of the waiting reads must not be served under a lease
	asked   []ReadID // the leader was asked for these, under lastSeq
	lease   bool     // a lease may serve the asked reads
	askedAt uint64   // Raft.ticks
	// of our last request; no other request ever gets it, so that a late reply matches no other request
	lastSeq uint64
}

// read is one request at the leader: its own (from is zero), or a follower's.
type read struct {
	from NodeID
	seq  uint64
	id   ReadID
}

// abortReads ends the reads of a leadership. Followers repeat theirs by themselves.
func (r *Raft) abortReads() {
	s := &r.reads
	for _, queue := range [][]read{s.early, s.next, s.current} {
		for _, rd := range queue {
			if rd.from == 0 {
				r.effects.Aborted = append(r.effects.Aborted, rd.id)
			}
		}
	}
	r.effects.Aborted = append(r.effects.Aborted, s.waiting...)
	r.effects.Aborted = append(r.effects.Aborted, s.asked...)
	*s = reads{lastSeq: s.lastSeq}
}

// ReadIndex asks for an index. A state machine that has applied it reflects every command that was committed
// anywhere before this call. The result is in Effects.Reads, or the id is in Effects.Aborted. With ErrNoLeader
// nothing was kept.
func (r *Raft) ReadIndex(id ReadID) error { return r.beginRead(id, false) }

// ReadLease is ReadIndex, but a leader that holds a lease serves the read at once. The result is fresh only as long as
// the clocks of any two servers differ in speed by no more than Config.Promise differs from Config.Lease. Without
// a lease it is ReadIndex.
func (r *Raft) ReadLease(id ReadID) error { return r.beginRead(id, true) }

func (r *Raft) beginRead(id ReadID, lease bool) error {
	r.rouse()
	s := &r.reads
	switch {
	//mutant:true 2 read-index-served-from-lease
	case r.role == Leader && lease && r.holdsLease():
		r.effects.Reads = append(r.effects.Reads, ReadReady{IDs: []ReadID{id}, Index: r.commitIndex})
	case r.role == Leader:
		r.register(read{id: id})
	case r.leader == 0:
		return ErrNoLeader
	default:
		s.waiting = append(s.waiting, id)
		s.strict = s.strict || !lease
	}
	return nil
}

func (r *Raft) onReadIndex(from NodeID, m ReadIndex) {
	r.updateTerm(m.Term)
	switch {
	case r.role != Leader || m.Term != r.currentTerm || r.peer(from) == nil:
	case m.Lease && r.holdsLease() || r.isConfirmedBy(from):
		p := r.peer(from)
		p.awaited = max(p.awaited, r.commitIndex) // its commands may wait for a later entry
		r.send(from, ReadIndexReply{Term: r.currentTerm, Seq: m.Seq, Index: r.commitIndex})
	default:
		r.register(read{from: from, seq: m.Seq})
	}
}

// isConfirmedBy reports whether a follower's request in the current term needs no round, because the follower and this
// server are a quorum. The thesis starts a round in any case. But a round only shows that a quorum was still in this
// term after the reads started, and so does the request: the follower sent it after they started.
func (r *Raft) isConfirmedBy(from NodeID) bool {
	//mutant:true 1 follower-read-before-first-commit
	//mutant:true 2 follower-read-without-a-quorum
	return r.commitIndex >= r.proposals.termFirst &&
		r.members.quorum.has(func(id NodeID) bool { return id == r.config.ID || id == from })
}

// readsQueuedMax bounds the followers' requests that wait at a leader. Each follower has one at a time, and
// repeats it.
const readsQueuedMax = 1 << 16

func (r *Raft) register(rd read) {
	s := &r.reads
	if rd.from != 0 && len(s.early)+len(s.next) >= readsQueuedMax {
		return
	}
	//mutant:false read-before-first-commit
	if r.commitIndex < r.proposals.termFirst {
		s.early = append(s.early, rd)
		return
	}
	s.next = append(s.next, rd)
}

// registerEarlyReads lets the reads go on that have waited for the term's first commit.
func (r *Raft) registerEarlyReads() {
	s := &r.reads
	s.next = append(s.next, s.early...)
	s.early = nil
}

// startReadRound starts a round for all reads that wait, unless one is in flight. A read cannot join the round
// in flight: acknowledgements of requests that were sent before the read came say nothing about it.
func (r *Raft) startReadRound() {
	s := &r.reads
	if len(s.next) == 0 || len(s.current) > 0 {
		return
	}
	s.current, s.next = s.next, s.current[:0]
	//mutant:skip read-confirmed-by-an-earlier-round
	s.round++
	s.number, s.index = s.round, r.commitIndex
	r.confirmReads() // a group of one has its majority
}

// confirmReads ends the round in flight if a majority has returned its number.
func (r *Raft) confirmReads() {
	s := &r.reads
	if r.role != Leader || len(s.current) == 0 {
		return
	}
	returned := func(id NodeID) bool { return id == r.config.ID || r.peer(id).readSeq >= s.number }
	//mutant:false read-without-a-quorum
	if !r.members.quorum.has(returned) {
		return
	}
	var own []ReadID
	for _, rd := range s.current {
		if rd.from == 0 {
			own = append(own, rd.id)
		} else {
			r.send(rd.from, ReadIndexReply{Term: r.currentTerm, Seq: rd.seq, Index: s.index})
		}
	}
	if len(own) > 0 {
		r.effects.Reads = append(r.effects.Reads, ReadReady{IDs: own, Index: s.index})
	}
	s.current = s.current[:0]
}

// forwardReads asks the leader on behalf of all reads that wait here, one request at a time.
func (r *Raft) forwardReads() {
	s := &r.reads
	if len(s.waiting) == 0 || len(s.asked) > 0 {
		return
	}
	s.asked, s.waiting = s.waiting, nil
	s.lease, s.strict = !s.strict, false
	s.lastSeq++
	r.askForReads()
}

// tickReads repeats a request that got no response. It stays the same request: otherwise a response that takes longer
// than we wait would always come too late.
func (r *Raft) tickReads() {
	s := &r.reads
	if len(s.asked) > 0 && r.ticks-s.askedAt >= uint64(2*r.config.HeartbeatTicks) {
		r.askForReads()
	}
}

func (r *Raft) askForReads() {
	r.reads.askedAt = r.ticks
	r.send(r.leader, ReadIndex{Term: r.currentTerm, Seq: r.reads.lastSeq, Lease: r.reads.lease})
}

func (r *Raft) onReadIndexReply(from NodeID, m ReadIndexReply) {
	r.updateTerm(m.Term)
	s := &r.reads
	//mutant:false 2 stale-read-index-accepted
	if len(s.asked) == 0 || m.Seq != s.lastSeq {
		return // the response is to an older request
	}
	if m.Term != r.currentTerm || from != r.leader {
		// Not from the leader that was asked, or of another term. Its index may never come, and the read would
		// wait for ever.
		return
	}
	r.effects.Reads = append(r.effects.Reads, ReadReady{IDs: s.asked, Index: m.Index})
	s.asked = nil
}
