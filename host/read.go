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

// Read is a wait until the state machine here is as fresh as a level demands. Use it once.
type Read struct {
	shared    *sharedRead
	abandoned atomic.Bool
}

// sharedRead is the wait of all reads of one consistency that have started since the shard last looked. The shard
// handles them as one, so a read costs it nothing and allocates nothing under load.
type sharedRead struct {
	group   *Group
	level   Level
	done    chan struct{} // closed at the end
	callers int64         // set by openRead.replace; owned by the shard from closeRead on
	left    atomic.Int64  // callers that do not wait any more, and still count in callers

	// Written before done is closed.
	index raft.Index
	err   error
}

// openRead holds the sharedRead that further reads may join. It is in the shard's inbox: a read that joined one which
// the shard has taken in could be confirmed by messages from before it started.
type openRead struct {
	mu      sync.Mutex
	read    *sharedRead // nil if there is none
	callers int64       // of read; counted here, so that callers write to one cache line less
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

// Index returns, after Done, an entry that the state machine has applied, with all entries before it.
func (r *Read) Index() (raft.Index, error) { return r.shared.index, r.shared.err }

// Abandon says that the caller does not wait any more. The error says what the read has waited for.
func (r *Read) Abandon() error {
	if !r.abandoned.Swap(true) {
		r.shared.leave()
	}
	return r.shared.awaited()
}

func (r *sharedRead) leave() {
	r.left.Add(1)
	r.group.readsAbandoned.Add(1)
}

// awaited returns an error that says what the read waits for.
func (r *sharedRead) awaited() error {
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
	// readsMax bounds the reads that wait in one group.
	readsMax = 1 << 17
	// readAsksMax bounds the pending read index requests to the core. While there are so many, further reads
	// wait.
	readAsksMax = 1 << 10
)

// answered is the done channel of reads that need not wait.
var answered = func() chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Read starts a read.
func (g *Group) Read(level Level) (*Read, error) {
	if i, is := g.isAnswered(level); is {
		return &Read{shared: &sharedRead{group: g, level: level, done: answered, index: i}}, g.Err()
	}
	r, err := g.beginWaiting(level)
	if err != nil {
		return nil, err
	}
	return &Read{shared: r}, nil
}

// isAnswered reports whether a read of that consistency need not wait, and returns the last entry that is applied.
func (g *Group) isAnswered(level Level) (raft.Index, bool) {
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

func (g *Group) beginWaiting(level Level) (*sharedRead, error) {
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
		// The end of a round wakes the shard, which then asks for all reads that have come meanwhile. Reads of other
		// levels may need no round.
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
	if first = o.read == nil || o.read.level != level; first {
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

// DoRead starts a read, waits for its end, and returns what Index does. If ctx ends first, DoRead abandons the
// read.
func (g *Group) DoRead(ctx context.Context, level Level) (raft.Index, error) {
	if i, is := g.isAnswered(level); is {
		return i, g.Err()
	}
	r, err := g.beginWaiting(level)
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
		r.leave()
		return 0, errorf("%w: %w", r.awaited(), ctx.Err())
	}
}

// Executed returns the applied index: the last entry that the state machine reflects.
func (g *Group) Executed() raft.Index { return raft.Index(g.executed.Load()) }

// readers are the reads that wait in a group. The shard owns them.
//
// A read is held until the core is asked for a read index, on behalf of all reads that are held. It is asked until
// the core has responded, and ready until the state machine has applied that index.
type readers struct {
	held   []*sharedRead // perhaps no leader is known
	leased []*sharedRead // held, too; a lease may serve these
	asked  map[raft.ReadID]asked
	ready  readyReads
	lastID raft.ReadID
	spare  []*sharedRead // spare capacity for held or leased

	// Invariant: if fresh.known, the state machine reflects all that was committed anywhere before fresh.at.
	fresh struct {
		known bool
		at    time.Duration
	}
	slept time.Duration // the clock may have stood still then: nobody knows how long ago earlier times are
}

// asked are reads that share one question to the core.
type asked struct {
	reads []*sharedRead
	at    time.Duration // the time before the question
	// lease: the response does not prove that the state machine is fresh. It may rest on a lease, and so on clocks
	// that may be worse than they should be.
	lease bool
}

// readsAt are reads that end once the state machine has applied an entry.
type readsAt struct {
	index raft.Index
	asked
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

// roundsBusy is how many rounds of reads must be in flight for others to wait for the end of one of them.
const roundsBusy = 2

// beginRead takes a read in, which came before now.
func (g *shardSide) beginRead(r *sharedRead, now time.Duration) {
	s := &g.readers
	switch {
	case r.level.kind == atLeast:
		heap.Push(&s.ready, readsAt{r.level.index, asked{reads: []*sharedRead{r}, lease: true}})
		g.endReady()
	//mutant:true 3 staleness-bound-ignored
	case r.level.kind == atMostOld && s.fresh.known && now-s.fresh.at <= r.level.age:
		g.endReads([]*sharedRead{r}, g.applied, nil)
	case r.level.kind == monotonic:
		g.awaitCaughtUp(r)
	case r.level.kind == lease:
		s.leased = append(s.leased, r)
	default: // also an AtMostOld read: the response then serves the AtMostOld reads that follow
		s.held = append(s.held, r)
	}
}

// askHeld asks the core for one read index on behalf of all held reads that no lease may serve, and for another
// one on behalf of those that a lease may serve.
func (g *shardSide) askHeld(now time.Duration) {
	s := &g.readers
	if g.ask(asked{reads: s.held, at: now}) {
		s.held, s.spare = s.spare, nil
	}
	if g.ask(asked{reads: s.leased, at: now, lease: true}) {
		s.leased, s.spare = s.spare, nil
	}
}

// ask asks the core for a read index. It reports whether the reads need not be held any longer.
func (g *shardSide) ask(a asked) bool {
	s := &g.readers
	if len(a.reads) == 0 || len(s.asked) >= readAsksMax {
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
		g.endReads(a.reads, 0, err)
	default:
		s.asked[s.lastID] = a
	}
	return true
}

// confirmed handles the core's response: a read index.
func (g *shardSide) confirmed(ready raft.ReadReady) {
	s := &g.readers
	for _, id := range ready.IDs {
		if !s.asked[id].lease {
			g.catchUp.to.CompareAndSwap(0, uint64(ready.Index))
		}
		heap.Push(&s.ready, readsAt{ready.Index, s.asked[id]})
		delete(s.asked, id)
	}
	g.endReady()
}

// aborted holds reads again that the core will not serve, because the leader that it asked is gone.
func (g *shardSide) aborted(ids []raft.ReadID) {
	s := &g.readers
	for _, id := range ids {
		if a := s.asked[id]; a.lease {
			s.leased = append(s.leased, a.reads...)
		} else {
			s.held = append(s.held, a.reads...)
		}
		delete(s.asked, id)
	}
}

// endReady ends the reads whose entry the state machine has applied.
func (g *shardSide) endReady() {
	s := &g.readers
	//mutant:true 2 read-before-apply
	for len(s.ready) > 0 && s.ready[0].index <= g.applied {
		r := heap.Pop(&s.ready).(readsAt)
		if !r.lease && r.at >= s.slept && (!s.fresh.known || r.at > s.fresh.at) {
			s.fresh.known, s.fresh.at = true, r.at
		}
		if !r.lease {
			g.caughtUp()
		}
		g.endReads(r.reads, g.applied, nil)
		if cap(r.reads) <= queue.SpareMax && cap(r.reads) > cap(s.spare) {
			clear(r.reads)
			s.spare = r.reads[:0]
		}
	}
}

// sleptUntil takes in that the clock may have stood still before now. From now on nobody knows how long ago
// earlier times are.
func (g *shardSide) sleptUntil(now time.Duration) {
	//mutant:skip staleness-ignores-suspend
	g.readers.fresh.known, g.readers.slept = false, now
}

// dropAbandonedReads forgets reads whose callers have left, once they are most of those that wait. Otherwise
// callers that try again and again while there is no leader, or that wait for an entry that never comes, would
// fill the memory.
func (g *shardSide) dropAbandonedReads() {
	if n := g.readsAbandoned.Load(); n == 0 || 2*n < g.readsWaiting.Load() {
		return
	}
	g.readsAbandoned.Store(0) // before looking: a caller that leaves meanwhile counts for the next time
	s := &g.readers
	s.held, s.leased = g.withoutAbandoned(s.held), g.withoutAbandoned(s.leased)
	g.catchUp.waiting = g.withoutAbandoned(g.catchUp.waiting)
	for _, id := range slices.Sorted(maps.Keys(s.asked)) {
		a := s.asked[id]
		a.reads = g.withoutAbandoned(a.reads)
		s.asked[id] = a
	}
	for i := range s.ready {
		s.ready[i].reads = g.withoutAbandoned(s.ready[i].reads)
	}
	s.ready = slices.DeleteFunc(s.ready, func(r readsAt) bool { return len(r.reads) == 0 })
	heap.Init(&s.ready)
}

func (g *shardSide) withoutAbandoned(reads []*sharedRead) []*sharedRead {
	return slices.DeleteFunc(reads, func(r *sharedRead) bool {
		left := r.left.Swap(0)
		r.callers -= left
		g.readsWaiting.Add(-left)
		return r.callers == 0
	})
}

func (g *Group) endReads(reads []*sharedRead, i raft.Index, err error) {
	for _, r := range reads {
		g.readsWaiting.Add(-r.callers)
		r.index, r.err = i, err
		close(r.done)
	}
}

// failReads ends all reads.
func (g *shardSide) failReads(err error) {
	s := &g.readers
	g.endReads(s.held, 0, err)
	g.endReads(s.leased, 0, err)
	g.endReads(g.catchUp.waiting, 0, err)
	for _, id := range slices.Sorted(maps.Keys(s.asked)) {
		g.endReads(s.asked[id].reads, 0, err)
	}
	for _, r := range s.ready {
		g.endReads(r.reads, 0, err)
	}
	s.held, s.leased, s.ready, g.catchUp.waiting = nil, nil, nil, nil
	clear(s.asked)
}
