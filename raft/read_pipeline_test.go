package raft

import "testing"

// readIndexes adds the read index of each completed read to done, by its ID or sequence number.
func readIndexes(e Effects, done map[uint64]Index) {
	for _, ready := range e.Reads {
		for _, id := range ready.IDs {
			done[uint64(id)] = ready.Index
		}
	}
	for _, m := range e.Messages {
		if reply, ok := m.Message.(ReadIndexReply); ok {
			done[reply.Seq] = reply.Index
		}
	}
}

// TestPipelinedRounds: the followers commit an entry before each read, while the leader's disk and state machine stall.
// A read completes with its own round or a later one, at a committed index that includes that entry.
func TestPipelinedRounds(t *testing.T) {
	const reads = 4
	three, five := NewConfiguration(1, 2, 3), NewConfiguration(1, 2, 3, 4, 5)
	forwarded := func(r *Raft, id uint64) error { return r.Receive(2, ReadIndex{Term: 1, Seq: id}) }
	for name, c := range map[string]struct {
		members    Configuration
		read       func(r *Raft, id uint64) error
		needsRound bool
	}{
		"own":                {three, func(r *Raft, id uint64) error { return r.ReadIndex(ReadID(id)) }, true},
		"under a lease":      {three, func(r *Raft, id uint64) error { return r.ReadLease(ReadID(id)) }, false},
		"forwarded":          {five, forwarded, true},
		"forwarded of three": {three, forwarded, false},
	} {
		for echoed := range reads + 1 {
			f, done := &fixture{Raft: newLeader(t, c.members), t: t}, map[uint64]Index{}
			acknowledge := func(round uint64) {
				reply := AppendEntriesReply{Term: 1, Success: true, MatchIndex: f.log.last, ReadSeq: round}
				for _, p := range f.peers {
					p.promised = 1
					f.ok(f.Receive(p.id, reply))
				}
				readIndexes(f.Effects(), done)
			}
			rounds := []uint64{f.reads.round}
			for id := range uint64(reads) {
				_, err := f.Propose(Proposal{Data: []byte("x")})
				f.ok(err)
				readIndexes(f.Effects(), done)
				acknowledge(rounds[0])
				f.ok(c.read(f.Raft, id+1))
				readIndexes(f.Effects(), done)
				rounds = append(rounds, f.reads.round)
			}
			acknowledge(rounds[echoed])
			for id := 1; id <= reads; id++ {
				i, isDone := done[uint64(id)]
				if isDone != (id <= echoed || !c.needsRound) || isDone && i < Index(id+1) {
					t.Errorf("%s, %d rounds echoed: read %d is done: %v, at %d", name, echoed, id, isDone, i)
				}
			}
		}
	}
}

// TestPipelinedRequests tries each mix of strict and lease reads at a follower. A response completes the reads up to
// its request, so a lease may serve that only if none of them is strict.
func TestPipelinedRequests(t *testing.T) {
	const reads = 4
	for strict := range 1 << reads { // a bit for each read
		for served := range reads {
			f := newFixture(t)
			f.follow()
			var requests []ReadIndex
			for id := range reads {
				f.ok(f.startRead(ReadID(id), strict>>id&1 == 0))
				f.drain()
				requests = append(requests, lastSent[ReadIndex](f))
			}
			request, hasStrict := requests[served], strict&(2<<served-1) != 0
			f.receive(2, ReadIndexReply{Term: f.Term(), Seq: request.Seq, Index: 4})
			done := map[uint64]Index{}
			readIndexes(f.out, done)
			if request.Lease == hasStrict || len(done) != served+1 || done[uint64(served)] != 4 {
				t.Errorf("strict reads %04b: request %d is %+v, and completes %v", strict, served, request, done)
			}
		}
	}
}

// TestLeaseAfterATransferNeedsACommit: an entry that only the leader has does not keep the target from winning.
func TestLeaseAfterATransferNeedsACommit(t *testing.T) {
	f := &fixture{Raft: newLeader(t, NewConfiguration(1, 2, 3)), t: t}
	f.lease.timeoutNowAt, f.peer(2).promised = f.log.last, 1
	_, err := f.Propose(Proposal{Data: []byte("x")})
	f.ok(err)
	f.drain()
	before := f.holdsLease()
	f.ackFrom(2, f.log.last)
	if before || !f.holdsLease() {
		t.Errorf("a lease before the commit: %v; after it: %v", before, f.holdsLease())
	}
}
