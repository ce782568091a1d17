package member

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
)

// lessorTick is how often the lessor looks for leases whose time is over.
const lessorTick = 100 * time.Millisecond

// lessor runs this member's lease.Lessor, and does for it what needs the network, the log and the clock. Only the
// goroutine of run calls core.
type lessor struct {
	renewalQueue
	node    raftnode.Node
	store   raftnode.Store
	metrics *metrics.Metrics
	core    *lease.Lessor
	started time.Time
	// timeout bounds the proposals and reads that the core requests. After that the core decides what to do next.
	timeout time.Duration
	start   func(func())

	ended chan *lease.Proposal
	read  chan error
}

func newLessor(config Config, n raftnode.Node, st raftnode.Store, start func(func())) *lessor {
	return &lessor{
		node: n, store: st, metrics: config.Metrics, start: start, started: time.Now(),
		timeout: 2 * config.ElectionTimeout,
		core: lease.New(lease.Config{
			Member: config.ID, ClockDrift: config.ClockDrift, Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		}, st),
		renewalQueue: newRenewalQueue(), ended: make(chan *lease.Proposal), read: make(chan error),
	}
}

func (l *lessor) run(ctx context.Context) {
	defer close(l.stopped)
	tick := time.NewTimer(wakeup.Until(lessorTick))
	defer tick.Stop()
	for ctx.Err() == nil {
		select {
		case r := <-l.calls:
			l.submit(r)
		case p := <-l.ended:
			l.core.Ended(l.clock(), p)
		case err := <-l.read:
			l.core.ReadEnded(l.clock(), err)
		case <-tick.C:
			tick.Reset(wakeup.Until(lessorTick))
			l.core.Tick(l.clock(), l.term())
		case <-ctx.Done():
		}
		l.carryOut(ctx, l.core.Effects())
	}
}

func (l *lessor) clock() time.Duration { return time.Since(l.started) }

// term is the term in which this member is the leader, or 0.
func (l *lessor) term() uint64 {
	if s := l.node.Status(); s.Leader == s.ID {
		return uint64(s.Term)
	}
	return 0
}

// submit passes all queued renewals to the core, so that they share one read.
func (l *lessor) submit(r *renewals) {
	for {
		for _, one := range r.each {
			one.Owner = r
		}
		l.core.Renew(l.clock(), r.each...)
		select {
		case r = <-l.calls:
		default:
			return
		}
	}
}

func (l *lessor) carryOut(ctx context.Context, e lease.Effects) {
	for _, p := range e.Proposals {
		l.start(func() {
			waiting, cancel := context.WithTimeout(ctx, l.timeout)
			defer cancel()
			if l.store.Refuses(p.Command) == nil { // otherwise an alarm would fill the log with attempts
				got, err := l.node.Propose(waiting, p.Command) // the store shows the core the outcome
				if p.Command.LeaseRevoke != nil && err == nil && got.Value.Err == nil {
					l.metrics.Expired.Inc()
				}
			}
			notify(ctx, l.ended, p)
		})
	}
	if e.Read {
		l.start(func() {
			waiting, cancel := context.WithTimeout(ctx, l.timeout)
			defer cancel()
			_, err := l.node.Read(waiting, balsa.Linearizable)
			notify(ctx, l.read, err)
		})
	}
	for _, one := range e.Answered {
		if one.Err == nil && !one.Look {
			l.metrics.Renewed.Inc()
		}
		r := one.Owner.(*renewals)
		if r.open--; r.open == 0 {
			close(r.done)
		}
	}
}

// notify sends unless ctx has ended, after which there is no receiver.
func notify[T any](ctx context.Context, to chan<- T, what T) {
	select {
	case to <- what:
	case <-ctx.Done():
	}
}
