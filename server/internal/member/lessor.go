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

// lessorTick is how often the lessor checks for expired leases.
const lessorTick = 100 * time.Millisecond

// lessor drives this member's lease.Lessor, and supplies it with the network, the log and the clock. Only the goroutine
// of run calls core.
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

	proposalDone chan *lease.Proposal
	readDone     chan error
}

func newLessor(config Config, n raftnode.Node, st raftnode.Store, start func(func())) *lessor {
	return &lessor{
		node: n, store: st, metrics: config.Metrics, start: start, started: time.Now(),
		timeout: 2 * config.ElectionTimeout,
		core: lease.New(lease.Config{
			Member: config.ID, ClockDrift: config.ClockDrift, Rand: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())),
		}, st),
		renewalQueue: newRenewalQueue(), proposalDone: make(chan *lease.Proposal), readDone: make(chan error),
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
		case p := <-l.proposalDone:
			l.core.Ended(l.clock(), p)
		case err := <-l.readDone:
			l.core.ReadEnded(l.clock(), err)
		case <-tick.C:
			tick.Reset(wakeup.Until(lessorTick))
			l.core.Tick(l.clock(), l.term())
		case <-ctx.Done():
		}
		l.handleEffects(ctx, l.core.Effects())
	}
}

func (l *lessor) clock() time.Duration { return time.Since(l.started) }

// term returns the term in which this member is the leader, or 0.
func (l *lessor) term() uint64 {
	if s := l.node.Status(); s.Leader == s.ID {
		return uint64(s.Term)
	}
	return 0
}

// submit passes all queued renewals to the core, so that they share one read.
func (l *lessor) submit(r *renewals) {
	for {
		for _, one := range r.items {
			one.Owner = r
		}
		l.core.Renew(l.clock(), r.items...)
		select {
		case r = <-l.calls:
		default:
			return
		}
	}
}

func (l *lessor) handleEffects(ctx context.Context, e lease.Effects) {
	for _, p := range e.Proposals {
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
	if e.Read {
		l.start(func() {
			waiting, cancel := context.WithTimeout(ctx, l.timeout)
			defer cancel()
			_, err := l.node.Read(waiting, balsa.Linearizable)
			notify(ctx, l.readDone, err)
		})
	}
	for _, renewal := range e.Answered {
		if renewal.Err == nil && !renewal.Look {
			l.metrics.Renewed.Inc()
		}
		r := renewal.Owner.(*renewals)
		if r.pending--; r.pending == 0 {
			close(r.done)
		}
	}
}

// notify sends unless ctx has ended, after which there is no receiver.
func notify[T any](ctx context.Context, to chan<- T, value T) {
	select {
	case to <- value:
	case <-ctx.Done():
	}
}
