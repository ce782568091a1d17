package host

import (
	"container/heap"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/host/internal/queue"
	"github.com/balsa-raft/balsa/raft"
)

// Read waits until the local state machine is fresh enough for a read consistency level. Use it once.
type Read struct {
	shared    *sharedRead
	abandoned atomic.Bool
}

// sharedRead is a batch of the reads of one consistency level that have started since the shard last took its inbox.
// The shard handles them as one, so under load a read costs it no time and no allocation.
type sharedRead struct {
	group     *Group
	level     Level
	done      chan struct{} // closed on completion
	callers   int64         // set by openRead.replace; owned by the shard from closeRead on
	abandoned atomic.Int64  // callers that have abandoned the read, and still count in callers

	// Written before done is closed.
	index raft.Index
	err   error
}

// openRead holds the sharedRead that new reads may join. That one is still in the shard's inbox: a read that joined one
// which the shard has already taken could be confirmed by messages from before the read started.
type openRead struct {
	mu      sync.Mutex
	read    *sharedRead // nil if there is none
	callers int64       // callers of read; counted here, so that they write to one cache line fewer
}

// replace closes the open read, and opens r unless it is nil. Called with mu held.
func (o *openRead) replace(r *sharedRead) {
	if o.read != nil {
		o.read.callers = o.callers
	}
	o.read, o.callers = r, 0
}

// Done is closed when the state machine is fresh enough to be read, or when the read has failed.
func (r *Read) Done() <-chan struct{} { return r.shared.done }

// Index returns, after Done, an index up to which the state machine has applied the log.
func (r *Read) Index() (raft.Index, error) { return r.shared.index, r.shared.err }

// Abandon stops waiting for the read. The error describes what the read was waiting for.
func (r *Read) Abandon() error {
	if !r.abandoned.Swap(true) {
		r.shared.abandon()
	}
	return r.shared.waitError()
}

func (r *sharedRead) abandon() {
	r.abandoned.Add(1)
	r.group.readsAbandoned.Add(1)
}

// waitError returns an error that describes what the read is waiting for.
func (r *sharedRead) waitError() error {
	switch behind := r.group.Behind(); {
	case r.level.kind == monotonic && behind != nil:
		return behind
	case r.level.kind == atLeast:
		return fmt.Errorf("balsa: this member has applied entry %d, and not yet entry %d",
			r.group.Executed(), r.level.index)
	case r.group.leader.Load() == 0:
		return r.group.errNoLeader()
	}
	return errNotConfirmed
}

var errNotConfirmed = errors.New("balsa: the leader did not confirm the read, or this member has not caught up with it")

const (
	// readsMax bounds the pending reads of one group.
	readsMax = 1 << 17
	// readRequestsMax bounds the pending ReadIndex requests to the core. At the limit, further reads wait.
	readRequestsMax = 1 << 10
)

// closedChan is the done channel of reads that need not wait.
var closedChan = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Read starts a read.
func (g *Group) Read(level Level) (*Read, error) {
	if i, ok := g.canServeNow(level); ok {
		return &Read{shared: &sharedRead{group: g, level: level, done: closedChan, index: i}}, g.Err()
	}
	r, err := g.enqueueRead(level)
	if err != nil {
		return nil, err
	}
	return &Read{shared: r}, nil
}

// canServeNow reports whether a read at that consistency level need not wait, and returns the applied index.
func (g *Group) canServeNow(level Level) (raft.Index, bool) {
	i := g.Executed()
	switch level.kind {
	case local:
		return i, true
	case monotonic:
		return i, g.catchUp.done.Load()
	case atLeast:
		return i, level.index <= i
	}
	return i, false
}

func (g *Group) enqueueRead(level Level) (*sharedRead, error) {
	if g.readsWaiting.Add(1) > readsMax {
		g.readsWaiting.Add(-1)
		return nil, errorf("%w: %d reads are pending", ErrOverloaded, readsMax)
	}
	r, first := g.joinRead(level)
	switch {
	case r == nil:
		g.readsWaiting.Add(-1)
		return nil, ErrClosed
	case !first:
	case level.kind == linearizable && g.rounds.Load() >= roundsBusy:
		// The end of a round wakes the shard, which then starts one round for all reads that have arrived meanwhile.
		// Reads of other levels may need no round.
	default:
		g.host.shard.inbox.WakeIfIdle()
	}
	return r, nil
}

// joinRead adds a caller to the open read of that level, or opens one and reports first. It returns nil if the host is
// closed.
func (g *Group) joinRead(level Level) (r *sharedRead, first bool) {
	o := &g.openRead
	o.mu.Lock()
	defer o.mu.Unlock()
	first = o.read == nil || o.read.level != level
	if first {
		r := &sharedRead{group: g, level: level, done: make(chan struct{})}
		if !g.host.shard.inbox.EnqueueNoWake(input{group: g, kind: inputRead, read: r}) {
			return nil, false
		}
		o.replace(r)
	}
	o.callers++
	return o.read, first
}

// closeRead keeps further reads from joining r. Called by the shard when it takes r from its inbox.
func (g *Group) closeRead(r *sharedRead) {
	o := &g.openRead
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.read == r {
		o.replace(nil)
	}
}

// DoRead starts a read, waits for it, and returns the result of Index. If ctx is done first, DoRead abandons the read.
func (g *Group) DoRead(ctx context.Context, level Level) (raft.Index, error) {
	if i, ok := g.canServeNow(level); ok {
		return i, g.Err()
	}
	r, err := g.enqueueRead(level)
	if err != nil {
		return 0, err
	}
	select {
	case <-r.done:
		return r.index, r.err
	default: // checked first, so that an available result is returned even if ctx has ended
	}
	select {
	case <-r.done:
		return r.index, r.err
	case <-ctx.Done():
		r.abandon()
		return 0, errorf("%w: %w", r.waitError(), ctx.Err())
	}
}

// Executed returns the applied index: the last entry that the state machine reflects.
func (g *Group) Executed() raft.Index { return raft.Index(g.appliedIndex.Load()) }

// readers holds the pending reads of a group. The shard owns it.
//
// A read is held until the shard requests a read index from the core, for all held reads at once. It is then in
// requests until the core responds, and in ready until the state machine has applied that index.
type readers struct {
	held     []*sharedRead // not yet requested, for example because no leader is known
	leased   []*sharedRead // like held, but a lease may serve these
	requests map[raft.ReadID]readRequest
	ready    readyReads
	lastID   raft.ReadID
	spare    []*sharedRead // spare capacity for held or leased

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

// roundsBusy is the number of read rounds in flight at which new reads wait for one of them to complete.
const roundsBusy = 2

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
// may serve.
func (g *shardGroup) requestHeld(now time.Duration) {
	s := &g.readers
	if g.requestIndex(readRequest{reads: s.held, at: now}) {
		s.held, s.spare = s.spare, nil
	}
	if g.requestIndex(readRequest{reads: s.leased, at: now, lease: true}) {
		s.leased, s.spare = s.spare, nil
	}
}

// requestIndex requests a read index from the core. It reports false if the reads must stay held.
func (g *shardGroup) requestIndex(a readRequest) bool {
	s := &g.readers
	if len(a.reads) == 0 || len(s.requests) >= readRequestsMax {
		return false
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
		return false
	case err != nil:
		g.shared.completeReads(a.reads, 0, err)
	default:
		s.requests[s.lastID] = a
	}
	return true
}

// handleReadReady handles the core's response: a read index.
func (g *shardGroup) handleReadReady(ready raft.ReadReady) {
	s := &g.readers
	for _, id := range ready.IDs {
		if !s.requests[id].lease {
			g.shared.catchUp.to.CompareAndSwap(0, uint64(ready.Index))
		}
		heap.Push(&s.ready, readsAt{ready.Index, s.requests[id]})
		delete(s.requests, id)
	}
	g.completeReady()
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
	for len(s.ready) > 0 && s.ready[0].index <= g.applied {
		r := heap.Pop(&s.ready).(readsAt)
		if !r.lease {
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

func (g *Group) completeReads(reads []*sharedRead, i raft.Index, err error) {
	for _, r := range reads {
		g.readsWaiting.Add(-r.callers)
		r.index, r.err = i, err
		close(r.done)
	}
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
