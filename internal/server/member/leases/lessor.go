package leases

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/lease"
)

// lessorTick is how often the lessor checks for expired leases.
const lessorTick = 100 * time.Millisecond

// lessorRenewalsMax bounds the renewals that wait for a read. Further callers retry.
const lessorRenewalsMax = 1 << 17

// applyWait is how long a batch waits for an unapplied command that affects one of its leases. Its other renewals
// wait too.
const applyWait = 50 * time.Millisecond

// lessor drives this member's lease.Lessor, and supplies it with the network, the log and the clock. A renewal runs in
// its caller's goroutine, because each switch to another costs more CPU than the renewal does. The node batches the
// reads.
type lessor struct {
	view      *part.View
	node      part.Node
	store     part.Store
	metrics   *metrics.Metrics
	committed renewal.Committed
	// timeout bounds each proposal and read. They are retried after that.
	timeout time.Duration
	start   func(func())

	proposalDone chan *lease.Proposal
	tickNow      chan struct{}
	stopped      chan struct{}                 // closed when run has returned
	activated    atomic.Pointer[chan struct{}] // closed and replaced when this member becomes the active lessor
	unfinished   atomic.Int64                  // renewals that wait for a read

	// turn is the lock of the fields below. With a sync.Mutex, a tick could overtake the renewals that wait for it.
	turn  chan struct{}
	core  *lease.Lessor
	token uint64 // the last one that core has proposed
	clock leaseClock
}

func newLessor(s *Manager, start func(func())) *lessor {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	committed := renewal.Committed{AppliedStore: s.Store, Backlog: cmp.Or(s.LeaseBacklog, &renewal.Backlog{})}
	l := &lessor{
		view: s.View, node: s.Node, store: s.Store, metrics: s.Metrics, start: start, committed: committed,
		clock:   newLeaseClock(s.ElectionTimeout),
		timeout: 2 * s.ElectionTimeout,
		core:    lease.New(lease.Config{Member: s.ID, ClockDrift: s.ClockDrift, Rand: random}, committed),

		proposalDone: make(chan *lease.Proposal),
		tickNow:      make(chan struct{}, 1),
		stopped:      make(chan struct{}),
		turn:         make(chan struct{}, 1),
	}
	l.activated.Store(new(make(chan struct{})))
	return l
}

func (l *lessor) run(ctx context.Context) {
	defer close(l.stopped)
	tick := time.NewTimer(wakeup.Until(lessorTick))
	defer tick.Stop()
	for leader := l.view.LastLeader(); ctx.Err() == nil; {
		select {
		case p := <-l.proposalDone:
			l.step(ctx, func() { l.finishProposal(p) })
			continue
		case <-leader.Context().Done(): // or renewals would wait up to lessorTick for the new lessor
			leader = l.view.LastLeader()
		case <-l.tickNow:
		case <-tick.C:
			tick.Reset(wakeup.Until(lessorTick))
		case <-ctx.Done():
			return
		}
		l.step(ctx, l.tick)
	}
}

// step gives the core an input, and starts the proposals that result.
func (l *lessor) step(ctx context.Context, input func()) {
	l.turn <- struct{}{}
	defer func() { <-l.turn }()
	input()
	l.propose(ctx, l.core.Effects().Proposals)
}

func (l *lessor) finishProposal(p *lease.Proposal) {
	l.core.Ended(l.clock.now(), p)
	if p.Command.KeepLeases != nil && l.committed.Keeper().Token == l.token {
		close(*l.activated.Swap(new(make(chan struct{}))))
	}
}

func (l *lessor) tick() {
	s := l.node.Status()
	l.view.Observe(s)
	l.clock.observe(s)
	var leaderTerm uint64
	if s.Leader == s.ID {
		leaderTerm = uint64(s.Term)
	}
	l.core.Tick(l.clock.now(), leaderTerm)
}

// serve renews leases, and confirms the results. It returns the read index too, or 0 if there is none.
func (l *lessor) serve(ctx context.Context, r *renewals) ([]renewal.Result, balsa.Index, error) {
	leader := l.view.LastLeader()
	results, err := l.serveUnconfirmed(ctx, r)
	if err != nil {
		return nil, 0, err
	}
	n := int64(len(r.ids))
	defer l.unfinished.Add(-n)
	if l.unfinished.Add(n) > lessorRenewalsMax { // an error would end a follower's whole stream
		l.confirm(r, results, confirmsNothing)
		return results, 0, nil
	}
	waiting, cancel := context.WithTimeout(ctx, l.timeout)
	defer cancel()
	defer context.AfterFunc(leader.Context(), cancel)() // the caller then retries at the new leader
	confirms, index := l.read(waiting)
	l.confirm(r, results, confirms)
	return results, index, ctx.Err()
}

// serveUnconfirmed renews leases. No client may see the results before a read has confirmed them.
func (l *lessor) serveUnconfirmed(ctx context.Context, r *renewals) ([]renewal.Result, error) {
	select {
	case <-l.stopped:
		return nil, errQueueStopped
	default:
	}
	select {
	case l.turn <- struct{}{}:
		defer func() { <-l.turn }()
		return l.renew(r)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// renew skips the core's read, because the core has only one in flight. The caller holds turn.
func (l *lessor) renew(r *renewals) ([]renewal.Result, error) {
	token, now := l.committed.Keeper().Token, l.clock.now()
	items := make([]*lease.Renewal, len(r.ids))
	for i, id := range r.ids {
		items[i] = &lease.Renewal{ID: id, Look: r.look || l.store.IsEnding(id)}
	}
	l.core.Renew(now, items...)
	l.core.ReadEnded(now, nil)
	l.core.Effects() // releases the items; neither call proposes anything
	results := make([]renewal.Result, len(items))
	for i, item := range items {
		results[i] = renewal.Result{Token: token, TTL: item.TTL, Left: item.Left}
		switch item.Err {
		case nil:
		case kv.ErrLeaseNotFound:
			results[i] = l.committed.NotFound(item.ID, token, l.token)
		case lease.ErrNotKeeper:
			return nil, item.Err // the caller then looks for the new leader
		default:
			results[i].TTL = renewal.TTLNotYet
			l.requestTick() // only a tick makes this member the active lessor, once there is a lease
		}
		// The store is read again, because it may have been restored from a snapshot in between.
		if item.Look != r.look || l.store.IsEnding(item.ID) {
			results[i] = renewal.Result{Token: token}
		}
	}
	return results, nil
}

func (l *lessor) requestTick() {
	select {
	case l.tickNow <- struct{}{}:
	default:
	}
}

// confirmer reports whether the result for a lease may be sent to the client.
type confirmer func(result renewal.Result, id int64) bool

func confirmsNothing(renewal.Result, int64) bool { return false }

// read gets a read index. The confirmer waits for the applier only if the backlog does not confirm a result.
func (l *lessor) read(ctx context.Context) (confirmer, balsa.Index) {
	index, err := l.node.Read(ctx, l.committed.Backlog.ReadLevel())
	//mutant:false leader-confirms-renewal-without-a-read
	if err != nil {
		return confirmsNothing, 0
	}
	isCovered := l.committed.Backlog.Covers(index)
	wait := l.timeout
	if isCovered {
		wait = applyWait
	}
	awaitApplied := sync.OnceValue(func() bool {
		waiting, cancel := context.WithTimeout(ctx, wait)
		defer cancel()
		_, err := l.node.Read(waiting, balsa.MinIndex(index))
		return err == nil
	})
	return func(result renewal.Result, id int64) bool {
		//mutant:false 2 renewal-waits-for-the-applier
		if isCovered && l.committed.Confirms(result, id) {
			return true
		}
		//mutant:true 1 renewal-confirmed-by-a-stale-store
		return awaitApplied() && result.IsConfirmedBy(l.store, id)
	}, index
}

// confirm checks the results of a call after its read. The caller retries those that are not confirmed.
func (l *lessor) confirm(r *renewals, results []renewal.Result, confirms confirmer) {
	for i, result := range results {
		switch {
		//mutant:false 2 leader-accepts-unconfirmed-renewal
		case result.TTL == renewal.TTLNotYet || !confirms(result, r.ids[i]):
			results[i].TTL = renewal.TTLNotYet
		case result.TTL > 0 && !r.look:
			l.metrics.Renewed.Inc()
		}
	}
}

func (l *lessor) propose(ctx context.Context, proposals []*lease.Proposal) {
	for _, p := range proposals {
		if p.Command.KeepLeases != nil {
			l.token = p.Command.KeepLeases.Token
		}
		l.start(func() {
			waiting, cancel := context.WithTimeout(ctx, l.timeout)
			defer cancel()
			if l.store.Refuses(p.Command) == nil { // otherwise an alarm would fill the log with attempts
				got, err := l.node.Propose(waiting, p.Command) // the core reads the outcome from the store
				if p.Command.LeaseRevoke != nil && err == nil && got.Value.Err == nil {
					l.metrics.Expired.Inc()
				}
			}
			notify(ctx, l.proposalDone, p)
		})
	}
}

// notify sends unless ctx has ended, after which there is no receiver.
func notify[T any](ctx context.Context, to chan<- T, value T) {
	select {
	case to <- value:
	case <-ctx.Done():
	}
}
