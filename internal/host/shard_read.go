package host

import (
	"container/heap"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/host/queue"
	"github.com/balsa-raft/balsa/raft"
)

// readers holds the pending reads of a group. The shard owns it.
//
// A read is held until the shard requests a read index from the core, for all held reads at once. It is then in
// requests until the core responds, and in ready until the state machine has applied that index.
type readers struct {
	held        []*sharedRead // not yet requested, because no leader is known or the pipeline is full
	leased      []*sharedRead // like held, but a lease may serve these
	requests    map[raft.ReadID]readRequest
	ready       readyReads
	lastID      raft.ReadID
	requestedAt time.Duration // of the newest request
	lastLeaseID raft.ReadID
	spare       []*sharedRead // spare capacity for held or leased

	monotonic  []*sharedRead // Monotonic reads that wait for catchUp
	catchingUp bool          // a linearizable read has started on behalf of all of them

	// Invariant: if fresh.known, the state machine reflects everything committed anywhere before fresh.at.
	fresh struct {
		known bool
		at    time.Duration
	}
	suspendedAt time.Duration // when the last suspend was detected: the age of earlier times is unknown
}

// readRequest is a batch of reads that share one request to the core.
type readRequest struct {
	reads []*sharedRead
	at    time.Duration // a time before the request
	// lease is set if the response does not prove that the state machine is fresh. It may rely on a lease, and so on
	// clocks that may drift more than assumed.
	lease bool
}

// readsAt are reads that complete once the state machine has applied index.
type readsAt struct {
	index raft.Index
	readRequest
}

// readyReads is a heap with the smallest index first.
type readyReads []readsAt

func (q readyReads) Len() int           { return len(q) }
func (q readyReads) Less(i, j int) bool { return q[i].index < q[j].index }
func (q readyReads) Swap(i, j int)      { q[i], q[j] = q[j], q[i] }
func (q *readyReads) Push(x any)        { *q = append(*q, x.(readsAt)) }
func (q *readyReads) Pop() any {
	n := len(*q) - 1
	last := (*q)[n]
	(*q)[n] = readsAt{}
	*q = (*q)[:n]
	return last
}

// startRead queues or serves a read that arrived before now.
func (g *shardGroup) startRead(r *sharedRead, now time.Duration) {
	s := &g.readers
	switch {
	case r.level.kind == atLeast:
		heap.Push(&s.ready, readsAt{r.level.index, readRequest{reads: []*sharedRead{r}, lease: true}})
		g.completeReady()
	//mutant:true 3 staleness-bound-ignored
	case r.level.kind == atMostOld && s.fresh.known && now-s.fresh.at <= r.level.age:
		g.shared.completeReads([]*sharedRead{r}, g.applied, nil)
	case r.level.kind == monotonic:
		g.awaitCaughtUp(r)
	case r.level.kind == lease:
		s.leased = append(s.leased, r)
	default: // also an AtMostOld read: the response then serves the AtMostOld reads that follow
		s.held = append(s.held, r)
	}
}

// requestHeld requests one read index for all held reads that no lease may serve, and another for those that a lease
// may serve. It reports whether it has made a request.
func (g *shardGroup) requestHeld(now time.Duration) (requested bool) {
	s := &g.readers
	if len(s.held)+len(s.leased) == 0 {
		return false
	}
	isFull := g.isReadPipelineFull(now) // once for both kinds, or one could starve the other
	mayHoldLease := g.mayHoldLease()
	before := len(s.requests)
	if !isFull {
		s.held = g.requestIndex(readRequest{reads: s.held, at: now})
	}
	if !isFull || mayHoldLease {
		s.leased = g.requestIndex(readRequest{reads: s.leased, at: now, lease: true})
	}
	return len(s.requests) > before
}

// mayHoldLease reports whether lease reads probably need no round. If the last ones wait for one, there is no lease,
// and further rounds for them would keep the pipeline full for all other reads.
func (g *shardGroup) mayHoldLease() bool {
	if g.host.config.Lease == 0 || g.raft.Leader() != g.host.config.ID {
		return false
	}
	_, waits := g.readers.requests[g.readers.lastLeaseID]
	//mutant:true lease-reads-starve-strict-ones
	return !waits
}

// startWaitingReads starts the reads that were waiting for a round that has just ended.
func (s *Shard) startWaitingReads(g *shardGroup) {
	if g.shared.Err() != nil {
		return
	}
	requested := g.requestHeld(s.now)
	if requested {
		s.carryOut(g)
	}
}

// requestIndex requests a read index from the core. It returns the reads that stay held.
func (g *shardGroup) requestIndex(a readRequest) (held []*sharedRead) {
	s := &g.readers
	if len(a.reads) == 0 || len(s.requests) >= readRequestsMax {
		return a.reads
	}
	s.lastID++
	err := error(nil)
	if a.lease {
		err = g.raft.ReadLease(s.lastID)
	} else {
		err = g.raft.ReadIndex(s.lastID)
	}
	switch {
	case errors.Is(err, raft.ErrNoLeader):
		return a.reads
	case err != nil:
		g.shared.completeReads(a.reads, 0, err)
	default:
		s.requests[s.lastID], s.requestedAt = a, a.at
		if a.lease {
			s.lastLeaseID = s.lastID
		}
	}
	held, s.spare = s.spare, nil
	return held
}

// handleReadReady handles the core's response: a read index.
func (g *shardGroup) handleReadReady(ready raft.ReadReady) {
	s := &g.readers
	for _, id := range ready.IDs {
		if !s.requests[id].lease {
			g.shared.catchUp.to.CompareAndSwap(0, uint64(ready.Index))
		}
		request := s.requests[id]
		delete(s.requests, id)
		batches := len(request.reads)
		//mutant:replace ready.Index g.applied index-only-read-at-the-applied-index
		request.reads = g.completeIndexOnly(request.reads, ready.Index)
		isServed := batches > 0 && len(request.reads) == 0
		if !isServed { // or ready would grow without bound while the applier stalls
			//mutant:replace ready.Index min(ready.Index,g.raft.Status().CommitIndex) read-waits-for-the-local-commit
			heap.Push(&s.ready, readsAt{ready.Index, request})
		}
	}
	g.completeReady()
}

// completeIndexOnly completes the reads that do not wait for the state machine, and returns the others.
func (g *shardGroup) completeIndexOnly(reads []*sharedRead, i raft.Index) []*sharedRead {
	return slices.DeleteFunc(reads, func(r *sharedRead) bool {
		if r.level.kind != readIndexOnly {
			return false
		}
		g.shared.completeReads([]*sharedRead{r}, i, nil)
		return true
	})
}

// handleAborted holds reads again that the core has aborted, because the leader that it asked is gone.
func (g *shardGroup) handleAborted(ids []raft.ReadID) {
	s := &g.readers
	for _, id := range ids {
		if a := s.requests[id]; a.lease {
			s.leased = append(s.leased, a.reads...)
		} else {
			s.held = append(s.held, a.reads...)
		}
		delete(s.requests, id)
	}
}

// completeReady completes the reads whose index the state machine has applied.
func (g *shardGroup) completeReady() {
	s := &g.readers
	//mutant:true 2 read-before-apply
	//mutant:replace g.applied g.shared.status.CommitIndex read-served-at-the-commit
	for len(s.ready) > 0 && s.ready[0].index <= g.applied {
		r := heap.Pop(&s.ready).(readsAt)
		//mutant:true unconfirmed-read-proves-freshness
		if !r.lease {
			//mutant:replace r.at g.shard.now staleness-counted-from-the-response
			//mutant:replace r.at s.requestedAt staleness-counted-from-the-newest-request
			s.noteFresh(r.at)
			g.caughtUp()
		}
		g.shared.completeReads(r.reads, g.applied, nil)
		if cap(r.reads) <= queue.SpareMax && cap(r.reads) > cap(s.spare) {
			clear(r.reads)
			s.spare = r.reads[:0]
		}
	}
}

// noteFresh records that the state machine reflects everything that was committed before a time.
func (s *readers) noteFresh(at time.Duration) {
	if at < s.suspendedAt { // its age is unknown
		return
	}
	if !s.fresh.known || at > s.fresh.at {
		s.fresh.known, s.fresh.at = true, at
	}
}

// noteSuspend records that the clock may have stopped before now, so the age of earlier times is unknown.
func (g *shardGroup) noteSuspend(now time.Duration) {
	//mutant:skip staleness-ignores-suspend
	g.readers.fresh.known, g.readers.suspendedAt = false, now
}

// dropAbandonedReads drops abandoned reads once they are the majority. Otherwise callers that keep retrying while there
// is no leader, or that wait for an index that is never reached, would exhaust the memory.
func (g *shardGroup) dropAbandonedReads() {
	if n := g.shared.readsAbandoned.Load(); n == 0 || 2*n < g.shared.readsWaiting.Load() {
		return
	}
	g.shared.readsAbandoned.Store(0) // before the scan, so that a read that is abandoned meanwhile counts next time
	s := &g.readers
	s.held, s.leased = g.withoutAbandoned(s.held), g.withoutAbandoned(s.leased)
	g.readers.monotonic = g.withoutAbandoned(g.readers.monotonic)
	for _, id := range slices.Sorted(maps.Keys(s.requests)) {
		a := s.requests[id]
		a.reads = g.withoutAbandoned(a.reads)
		s.requests[id] = a
	}
	for i := range s.ready {
		s.ready[i].reads = g.withoutAbandoned(s.ready[i].reads)
	}
	s.ready = slices.DeleteFunc(s.ready, func(r readsAt) bool { return len(r.reads) == 0 })
	heap.Init(&s.ready)
}

func (g *shardGroup) withoutAbandoned(reads []*sharedRead) []*sharedRead {
	return slices.DeleteFunc(reads, func(r *sharedRead) bool {
		abandoned := r.abandoned.Swap(0)
		r.callers -= abandoned
		g.shared.readsWaiting.Add(-abandoned)
		return r.callers == 0
	})
}

// awaitCaughtUp makes a Monotonic read wait for the first read that a quorum confirms. All Monotonic reads share one
// such read. The group owns it, so it continues when they are abandoned.
func (g *shardGroup) awaitCaughtUp(r *sharedRead) {
	//mutant:replace g.shared.catchUp.done.Load() g.shared.catchUp.to.Load()!=0 queued-monotonic-read-too-early
	//mutant:replace g.shared.catchUp.done.Load() g.readers.catchingUp second-monotonic-read-does-not-wait
	if g.shared.catchUp.done.Load() {
		g.shared.completeReads([]*sharedRead{r}, g.shared.AppliedIndex(), nil)
		return
	}
	g.readers.monotonic = append(g.readers.monotonic, r)
	if !g.readers.catchingUp {
		g.readers.catchingUp = true
		g.shared.readsWaiting.Add(1)
		g.readers.held = append(g.readers.held, &sharedRead{group: g.shared, done: make(chan struct{}), callers: 1})
	}
}

// caughtUp records the completion of a read that a quorum has confirmed since the start.
func (g *shardGroup) caughtUp() {
	if g.shared.catchUp.done.Swap(true) {
		return
	}
	g.shared.completeReads(g.readers.monotonic, g.shared.AppliedIndex(), nil)
	g.readers.monotonic = nil
}

// failReads fails all pending reads.
func (g *shardGroup) failReads(err error) {
	s := &g.readers
	g.shared.completeReads(s.held, 0, err)
	g.shared.completeReads(s.leased, 0, err)
	g.shared.completeReads(g.readers.monotonic, 0, err)
	for _, id := range slices.Sorted(maps.Keys(s.requests)) {
		g.shared.completeReads(s.requests[id].reads, 0, err)
	}
	for _, r := range s.ready {
		g.shared.completeReads(r.reads, 0, err)
	}
	s.held, s.leased, s.ready, g.readers.monotonic = nil, nil, nil, nil
	clear(s.requests)
}
