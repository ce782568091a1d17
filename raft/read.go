package raft

import "slices"

// Linearizable reads without a log entry: ReadIndex, §6.4. Lease-based reads (§6.4.1) differ only in that a leader with
// a lease serves them immediately. See lease.go.
//
// Rounds and requests are pipelined: each call of Effects starts one for the reads that have arrived since the last.
// "Pipelined reads" in the package documentation has the safety argument.

// reads is the bookkeeping of ReadIndex. On a leader, reads wait in early, next and current, in this order; on a
// follower in waiting and asked.
type reads struct {
	// On leaders. Waiting reads are batched into a round. The leader increments ReadSeq, and once a quorum has echoed
	// it in this term, no other leader can have committed anything before the round started.
	early   []read // before the first commit of the term: until then commitIndex may be too old
	next    []read // for the next round
	current []read // of the rounds in flight, oldest first
	number  uint64 // of the newest round in flight
	index   Index  // commitIndex when that round started
	round   uint64 // number of the last round started in this term, by reads or for the lease
	// roundForAll is the last round that learners must echo, too. They confirm no read and no lease.
	roundForAll uint64

	// On followers.
	waiting      []ReadID // the leader has not been asked for these yet
	strict       bool     // one of the waiting reads must not be served under a lease
	asked        []ReadID // of the requests in flight, oldest first; the newest request is lastSeq
	lease        bool     // a lease may serve all asked reads
	askedAt      uint64   // Raft.ticks when the newest request was last sent
	askedFirstAt uint64   // and when it was first sent
	strictSeq    uint64   // the last request that had a read that must not be served under a lease
	// the sequence number of our last request; never reused, so a late reply cannot match another request
	lastSeq uint64

	earlier []readBatch // the rounds or requests in flight before the newest, oldest first
}

// readBatch is a round or a request.
type readBatch struct {
	number uint64
	end    int   // its reads end here in current or asked
	index  Index // of a round
}

// dropEarlier forgets the first n batches, whose reads were removed.
func (s *reads) dropEarlier(n, reads int) {
	s.earlier = slices.Delete(s.earlier, 0, n)
	for i := range s.earlier {
		s.earlier[i].end -= reads
	}
}

// read is one request at the leader: its own (from is zero), or a follower's.
type read struct {
	from NodeID
	seq  uint64
	id   ReadID
}

// abortReads aborts this server's pending reads when the leader or term changes. Followers retry their own.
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

// ReadIndex requests a read index (§6.4). A state machine that has applied it reflects every command that was committed
// anywhere before this call. The result arrives in Effects.Reads, or id in Effects.Aborted. With ErrNoLeader the
// request was dropped.
func (r *Raft) ReadIndex(id ReadID) error { return r.startRead(id, false) }

// ReadLease is ReadIndex, except that a leader with a lease serves the read immediately. The result is fresh only as
// long as the clock drift between any two servers is within the margin between Config.Promise and Config.Lease. Without
// a lease it behaves like ReadIndex.
func (r *Raft) ReadLease(id ReadID) error { return r.startRead(id, true) }

func (r *Raft) startRead(id ReadID, lease bool) error {
	r.ensureAwake()
	s := &r.reads
	switch {
	//mutant:true 2 read-index-served-from-lease
	case r.role == Leader && lease && r.holdsLease():
		//mutant:replace r.commitIndex r.lastApplied lease-read-at-the-applied-index
		r.effects.Reads = append(r.effects.Reads, ReadReady{IDs: []ReadID{id}, Index: r.commitIndex})
	case r.role == Leader:
		r.enqueueRead(read{id: id})
	case r.leader == 0:
		return ErrNoLeader
	default:
		s.waiting = append(s.waiting, id)
		//mutant:false 1 strict-read-batched-under-a-lease
		s.strict = s.strict || !lease
	}
	return nil
}

func (r *Raft) onReadIndex(from NodeID, m ReadIndex) {
	r.updateTerm(m.Term)
	switch {
	//mutant:false 2 read-request-of-a-stale-term
	case r.role != Leader || m.Term != r.currentTerm || r.peer(from) == nil:
	//mutant:true 1 follower-read-served-from-lease
	//mutant:true 2 follower-read-without-a-lease
	case m.Lease && r.holdsLease() || r.isConfirmedBy(from):
		//mutant:replace r.commitIndex r.lastApplied follower-read-at-the-applied-index
		//mutant:replace r.commitIndex min(r.commitIndex,r.disk.index) follower-read-at-the-durable-index
		r.replyToRead(from, m.Seq, r.commitIndex)
	default:
		r.enqueueRead(read{from: from, seq: m.Seq})
	}
}

func (r *Raft) replyToRead(to NodeID, seq uint64, i Index) {
	if p := r.peer(to); p != nil {
		p.awaited = max(p.awaited, i) // its commands may wait for a later entry
	}
	r.send(to, ReadIndexReply{Term: r.currentTerm, Seq: seq, Index: i})
}

// isConfirmedBy reports whether a follower's request in the current term needs no round, because the follower and this
// server are a quorum. The thesis starts a round in any case. But a round only shows that a quorum was still in this
// term after the reads started, and so does the request: the follower sent it after they started.
func (r *Raft) isConfirmedBy(from NodeID) bool {
	//mutant:true 1 follower-read-before-first-commit
	//mutant:true 2 follower-read-without-a-quorum
	return r.hasCommittedInTerm() &&
		r.members.quorum.has(func(id NodeID) bool {
			//mutant:replace id==from id==from||!r.members.quorum.includes(from) learner-confirms-its-read
			return id == r.config.ID || id == from
		})
}

// readsQueuedMax bounds the followers' requests that wait at a leader. A follower repeats its newest one.
const readsQueuedMax = 1 << 16

func (r *Raft) enqueueRead(rd read) {
	s := &r.reads
	if rd.from != 0 && len(s.early)+len(s.next)+len(s.current) >= readsQueuedMax {
		return
	}
	//mutant:false read-before-first-commit
	if !r.hasCommittedInTerm() {
		s.early = append(s.early, rd)
		return
	}
	s.next = append(s.next, rd)
}

// releaseEarlyReads queues the reads that were waiting for the term's first commit.
func (r *Raft) releaseEarlyReads() {
	s := &r.reads
	s.next = append(s.next, s.early...)
	s.early = nil
}

// startReadRound starts a round for all waiting reads. A read cannot join a round in flight: responses to requests that
// were sent before the read arrived do not confirm leadership for it.
func (r *Raft) startReadRound() {
	s := &r.reads
	if len(s.next) == 0 {
		return
	}
	//mutant:later read-joins-the-round-in-flight
	if len(s.current) > 0 {
		s.earlier = append(s.earlier, readBatch{number: s.number, end: len(s.current), index: s.index})
	}
	s.current, s.next = append(s.current, s.next...), s.next[:0]
	//mutant:skip read-confirmed-by-an-earlier-round
	s.round++
	//mutant:replace r.commitIndex r.lastApplied read-at-the-applied-index
	//mutant:replace r.commitIndex min(r.commitIndex,r.disk.index) read-at-the-durable-index
	//mutant:earlier read-numbered-before-its-round
	s.number, s.index = s.round, r.commitIndex
	r.confirmReads() // a sole voter is its own quorum
}

// startRoundForAll starts a round that the next Effects sends to every peer.
func (r *Raft) startRoundForAll() {
	r.reads.round++
	r.reads.roundForAll = r.reads.round
}

// owesRound reports whether p needs a request only to learn of a round. Other requests carry the latest one anyway.
func (r *Raft) owesRound(p *peer) bool {
	if p.readSeqSent >= r.reads.round {
		return false
	}
	//mutant:false 1 read-round-skips-voters
	//mutant:true 1 read-round-sent-to-learners
	//mutant:false 2 round-for-all-skips-learners
	return r.members.quorum.includes(p.id) || p.readSeqSent < r.reads.roundForAll
}

// confirmReads completes the rounds that a quorum has echoed.
func (r *Raft) confirmReads() {
	s := &r.reads
	if r.role != Leader || len(s.current) == 0 {
		return
	}
	n, done := 0, 0
	//mutant:true 2 pipelined-read-without-a-quorum
	//mutant:replace s.earlier[n].number s.earlier[0].number read-confirmed-by-the-oldest-round
	for ; n < len(s.earlier) && r.isEchoed(s.earlier[n].number); n++ {
		//mutant:replace s.earlier[n].index s.earlier[0].index read-at-the-oldest-rounds-index
		r.completeRound(s.current[done:s.earlier[n].end], s.earlier[n].index)
		done = s.earlier[n].end
	}
	//mutant:true read-without-a-quorum
	if r.isEchoed(s.number) {
		r.completeRound(s.current[done:], s.index)
		done = len(s.current)
	}
	s.current = slices.Delete(s.current, 0, done)
	s.dropEarlier(n, done)
}

// isEchoed reports whether a quorum has echoed a round, or a later one.
func (r *Raft) isEchoed(round uint64) bool {
	return r.members.quorum.has(func(id NodeID) bool { return id == r.config.ID || r.peer(id).readSeq >= round })
}

func (r *Raft) completeRound(reads []read, i Index) {
	var own []ReadID
	for _, rd := range reads {
		if rd.from == 0 {
			own = append(own, rd.id)
		} else {
			r.replyToRead(rd.from, rd.seq, i)
		}
	}
	if len(own) > 0 {
		r.effects.Reads = append(r.effects.Reads, ReadReady{IDs: own, Index: i})
	}
}

// forwardReads asks the leader on behalf of all reads that wait here.
func (r *Raft) forwardReads() {
	s := &r.reads
	if len(s.waiting) == 0 {
		return
	}
	//mutant:later read-joins-the-request-in-flight
	if len(s.asked) > 0 {
		s.earlier = append(s.earlier, readBatch{number: s.lastSeq, end: len(s.asked)})
	}
	s.asked, s.waiting = append(s.asked, s.waiting...), s.waiting[:0]
	//mutant:skip read-request-reuses-a-number
	s.lastSeq++
	// The response also completes the earlier requests, so it must be good enough for their reads.
	//
	//mutant:false strict-read-completed-under-a-later-lease
	//mutant:replace s.oldestSeq() s.lastSeq-1 only-the-previous-request-counts-as-strict
	followsStrict := s.strictSeq >= s.oldestSeq()
	//mutant:later strict-flag-cleared-before-its-use
	s.lease = !s.strict && !followsStrict
	if s.strict {
		s.strict, s.strictSeq = false, s.lastSeq
	}
	s.askedFirstAt = r.ticks
	r.sendReadIndex()
}

// oldestSeq returns the number of the oldest request in flight.
func (s *reads) oldestSeq() uint64 { return s.lastSeq - uint64(len(s.earlier)) }

// tickReads retransmits the newest ReadIndex request if it got no response. It keeps the sequence number, so that the
// response to either copy counts.
func (r *Raft) tickReads() {
	s := &r.reads
	if len(s.asked) > 0 && r.ticks-s.askedAt >= r.retryTicks() {
		r.sendReadIndex()
	}
}

func (r *Raft) sendReadIndex() {
	r.reads.askedAt = r.ticks
	r.send(r.leader, ReadIndex{Term: r.currentTerm, Seq: r.reads.lastSeq, Lease: r.reads.lease})
}

func (r *Raft) onReadIndexReply(from NodeID, m ReadIndexReply) {
	r.updateTerm(m.Term)
	s := &r.reads
	//mutant:false 2 stale-read-index-accepted
	if len(s.asked) == 0 || m.Seq < s.oldestSeq() || m.Seq > s.lastSeq {
		return // the response is to no request in flight
	}
	//mutant:false 1 read-index-of-a-stale-term
	//mutant:false 2 read-index-from-a-non-leader
	if m.Term != r.currentTerm || from != r.leader {
		// The response is from another leader or term. Its index may never be committed, and the read would wait
		// forever.
		return
	}
	n, done := len(s.earlier), len(s.asked)
	//mutant:false read-completed-by-an-earlier-request
	if m.Seq < s.lastSeq {
		n = int(m.Seq-s.oldestSeq()) + 1
		//mutant:replace n-1 len(s.earlier)-1 read-reply-completes-later-requests
		done = s.earlier[n-1].end
	} else {
		r.roundTrip = r.ticks - s.askedFirstAt
	}
	r.effects.Reads = append(r.effects.Reads, ReadReady{IDs: slices.Clone(s.asked[:done]), Index: m.Index})
	s.asked = slices.Delete(s.asked, 0, done)
	s.dropEarlier(n, done)
}
