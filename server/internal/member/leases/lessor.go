package leases

import (
	"cmp"
	"context"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/renewal"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/server/internal/member/view"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/roundtrip"
)

// lessorTick is how often the lessor checks for expired leases.
const lessorTick = 100 * time.Millisecond

// lessorRenewalsMax bounds the renewals that wait for a read. Further callers retry.
const lessorRenewalsMax = 1 << 17

// applyWait is how long a batch waits for an unapplied command that affects one of its leases. Its other renewals
// wait too.
const applyWait = 50 * time.Millisecond

// lessor drives this member's lease.Lessor, and supplies it with the network, the log and the clock. Only the goroutine
// of run calls core.
type lessor struct {
	renewalQueue
	unconfirmed renewalQueue // for followers that confirm the results themselves

	view      *view.View
	node      Node
	store     Store
	metrics   *metrics.Metrics
	core      *lease.Lessor
	committed renewal.Committed
	token     uint64 // the last one that core has proposed
	clock     leaseClock
	// timeout bounds each proposal and read. They are retried after that.
	timeout time.Duration
	start   func(func())

	proposalDone chan *lease.Proposal
	readDone     chan struct{}    // has capacity for a whole window
	window       roundtrip.Window // of reads
	waiting      []*renewals      // for the next read
	unfinished   atomic.Int64     // renewals that wait for a read to start or to finish
}

func newLessor(s *Manager, start func(func())) *lessor {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	committed := renewal.Committed{AppliedStore: s.Store, Backlog: cmp.Or(s.LeaseBacklog, &renewal.Backlog{})}
	return &lessor{
		renewalQueue: newRenewalQueue(), unconfirmed: newRenewalQueue(),
		view: s.View, node: s.Node, store: s.Store, metrics: s.Metrics, start: start, committed: committed,
		clock:   newLeaseClock(s.ElectionTimeout),
		timeout: 2 * s.ElectionTimeout,
		core:    lease.New(lease.Config{Member: s.ID, ClockDrift: s.ClockDrift, Rand: random}, committed),

		proposalDone: make(chan *lease.Proposal),
		readDone:     make(chan struct{}, roundtrip.BatchesMax),
		window:       roundtrip.NewWindow(&s.Metrics.RoundTrips),
	}
}

func (l *lessor) run(ctx context.Context) {
	defer close(l.stopped)
	defer close(l.unconfirmed.stopped)
	tick := time.NewTimer(wakeup.Until(lessorTick))
	defer tick.Stop()
	leader := l.view.LastLeader()
	for ctx.Err() == nil {
		retry := l.startRead(ctx)
		select {
		case r := <-l.calls:
			l.accept(r)
		case r := <-l.unconfirmed.calls:
			l.renew(r)
			close(r.done)
		case p := <-l.proposalDone:
			l.core.Ended(l.clock.now(), p)
		case <-l.readDone:
			l.window.Finish()
		case <-leader.Context().Done(): // or renewals would wait up to lessorTick for the new lessor
			leader = l.view.LastLeader()
			l.tick()
		case <-tick.C:
			tick.Reset(wakeup.Until(lessorTick))
			l.tick()
		case <-retry:
		case <-ctx.Done():
		}
		l.propose(ctx, l.core.Effects().Proposals)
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

// accept renews the leases of all queued calls, which then wait for one read. It does not wait for the window, or a
// lease could expire while its renewal is queued.
func (l *lessor) accept(r *renewals) {
	for queued := len(l.calls); ; queued-- {
		l.renew(r)
		switch {
		case r.err != nil:
			close(r.done)
		case l.unfinished.Load() >= lessorRenewalsMax: // an error would end a follower's whole stream
			l.confirm(r, confirmsNothing)
			close(r.done)
		default:
			l.unfinished.Add(int64(len(r.ids)))
			l.waiting = append(l.waiting, r)
		}
		if queued == 0 {
			return
		}
		r = <-l.calls
	}
}

// renew sets the unconfirmed results of a call, or its error. The core has only one read in flight, so its read is
// skipped, and each result is confirmed afterwards.
func (l *lessor) renew(r *renewals) {
	token, now := l.committed.Keeper().Token, l.clock.now()
	items := make([]*lease.Renewal, len(r.ids))
	for i, id := range r.ids {
		items[i] = &lease.Renewal{ID: id, Look: r.look}
	}
	l.core.Renew(now, items...)
	l.core.ReadEnded(now, nil)
	r.results = make([]renewal.Result, len(items))
	for i, item := range items {
		r.results[i] = renewal.Result{Token: token, TTL: item.TTL, Left: item.Left}
		switch item.Err {
		case nil:
		case kv.ErrLeaseNotFound:
			r.results[i] = l.committed.NotFound(item.ID, token, l.token)
		case lease.ErrNotKeeper:
			r.err = item.Err // the caller then looks for the new leader
		default:
			r.results[i].TTL = renewal.TTLNotYet
		}
	}
}

// startRead starts a read for the waiting calls, if the window is open. Otherwise it may return when to retry.
func (l *lessor) startRead(ctx context.Context) <-chan time.Time {
	if len(l.waiting) == 0 {
		return nil
	}
	open, retry := l.window.IsOpen()
	if !open {
		return retry
	}
	calls := l.waiting
	l.waiting = nil
	l.window.Start()
	leader := l.view.LastLeader()
	l.start(func() {
		waiting, cancel := context.WithTimeout(ctx, l.timeout)
		defer cancel()
		defer context.AfterFunc(leader.Context(), cancel)() // the callers then retry at the new leader
		confirms := l.read(waiting)
		for _, r := range calls {
			l.confirm(r, confirms)
			l.unfinished.Add(-int64(len(r.ids)))
			close(r.done)
		}
		l.readDone <- struct{}{}
	})
	return nil
}

// confirmer reports whether the result for a lease may be sent to the client.
type confirmer func(result renewal.Result, id int64) bool

func confirmsNothing(renewal.Result, int64) bool { return false }

// read gets a read index. The confirmer waits for the applier only if the backlog does not confirm a result.
func (l *lessor) read(ctx context.Context) confirmer {
	index, err := l.node.Read(ctx, l.committed.Backlog.ReadLevel())
	//mutant:false leader-confirms-renewal-without-a-read
	if err != nil {
		return confirmsNothing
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
	}
}

// confirm checks the results of a call after its read. The caller retries those that are not confirmed.
func (l *lessor) confirm(r *renewals, confirms confirmer) {
	for i, result := range r.results {
		switch {
		//mutant:false 2 leader-accepts-unconfirmed-renewal
		case result.TTL == renewal.TTLNotYet || !confirms(result, r.ids[i]):
			r.results[i].TTL = renewal.TTLNotYet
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
