package host

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"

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
			r.group.AppliedIndex(), r.level.index)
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
	i := g.AppliedIndex()
	switch level.kind {
	case local:
		return i, true
	case monotonic:
		//mutant:replace g.catchUp.done.Load() g.catchUp.to.Load()!=0 monotonic-read-before-apply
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
	case (level.kind == linearizable || level.kind == readIndexOnly) && g.readsHeld.Load():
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

// AppliedIndex returns the applied index: the last entry that the state machine reflects.
func (g *Group) AppliedIndex() raft.Index { return raft.Index(g.appliedIndex.Load()) }

func (g *Group) completeReads(reads []*sharedRead, i raft.Index, err error) {
	for _, r := range reads {
		g.readsWaiting.Add(-r.callers)
		r.index, r.err = i, err
		close(r.done)
	}
}
