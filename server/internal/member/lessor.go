package member

import (
	"context"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/renewal"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	"github.com/balsa-raft/balsa/server/internal/roundtrip"
)

// lessorTick is how often the lessor checks for expired leases.
const lessorTick = 100 * time.Millisecond

// lessorRenewalsMax bounds the renewals that wait for a read. Further callers retry.
const lessorRenewalsMax = 1 << 17

// lessor drives this member's lease.Lessor, and supplies it with the network, the log and the clock. Only the goroutine
// of run calls core.
type lessor struct {
	renewalQueue
	unconfirmed renewalQueue // for followers that confirm the results themselves

	view    *view
	node    raftnode.Node
	store   raftnode.Store
	metrics *metrics.Metrics
	core    *lease.Lessor
	started time.Time
	// timeout bounds each proposal and read. They are retried after that.
	timeout time.Duration
	start   func(func())

	proposalDone chan *lease.Proposal
	readDone     chan struct{}    // has capacity for a whole window
	window       roundtrip.Window // of reads
	waiting      []*renewals      // for the next read
	unfinished   atomic.Int64     // renewals that wait for a read to start or to finish
}

func newLessor(s *Member, start func(func())) *lessor {
	random := rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64()))
	return &lessor{
		renewalQueue: newRenewalQueue(), unconfirmed: newRenewalQueue(),
		view: s.View, node: s.Node, store: s.Store, metrics: s.Metrics, start: start, started: time.Now(),
		timeout: 2 * s.Config.ElectionTimeout,
		core:    lease.New(lease.Config{Member: s.Config.ID, ClockDrift: s.Config.ClockDrift, Rand: random}, s.Store),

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
	leader := l.view.lastLeader()
	for ctx.Err() == nil {
		retry := l.startRead(ctx)
		select {
		case r := <-l.calls:
			l.accept(r)
		case r := <-l.unconfirmed.calls:
			l.renew(r)
			close(r.done)
		case p := <-l.proposalDone:
			l.core.Ended(l.clock(), p)
		case <-l.readDone:
			l.window.Finish()
		case <-leader.ctx.Done(): // or renewals would wait up to lessorTick for the new lessor
			leader = l.view.lastLeader()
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

func (l *lessor) clock() time.Duration { return time.Since(l.started) }

func (l *lessor) tick() {
	s := l.node.Status()
	l.view.observe(s)
	var leaderTerm uint64
	if s.Leader == s.ID {
		leaderTerm = uint64(s.Term)
	}
	l.core.Tick(l.clock(), leaderTerm)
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
			l.confirm(r, lease.ErrOverloaded)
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
	token, now := l.store.Keeper().Token, l.clock()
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
		case nil, kv.ErrLeaseNotFound:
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
	leader := l.view.lastLeader()
	l.start(func() {
		waiting, cancel := context.WithTimeout(ctx, l.timeout)
		defer cancel()
		defer context.AfterFunc(leader.ctx, cancel)() // the callers then retry at the new leader
		_, err := l.node.Read(waiting, balsa.Linearizable)
		for _, r := range calls {
			l.confirm(r, err)
			l.unfinished.Add(-int64(len(r.ids)))
			close(r.done)
		}
		l.readDone <- struct{}{}
	})
	return nil
}

// confirm checks the results of a call after its read. The caller retries those that are not confirmed.
func (l *lessor) confirm(r *renewals, readErr error) {
	for i, result := range r.results {
		switch {
		//mutant:false 1 leader-confirms-renewal-without-a-read
		//mutant:false 2 leader-accepts-unconfirmed-renewal
		case readErr != nil || !result.IsConfirmedBy(l.store, r.ids[i]):
			r.results[i].TTL = renewal.TTLNotYet
		case result.TTL > 0 && !r.look:
			l.metrics.Renewed.Inc()
		}
	}
}

func (l *lessor) propose(ctx context.Context, proposals []*lease.Proposal) {
	for _, p := range proposals {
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
