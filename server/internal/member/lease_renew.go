package member

import (
	"context"
	"errors"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/kv"
	"github.com/balsa-raft/balsa/lease"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/raftnode"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// Leases are renewed by the member that keeps them. That is the leader or, until it has taken over, the leader
// before it. The other members pass their clients' renewals on to the leader.

// renewals are the renewals of one call, which waits for all of them together.
type renewals struct {
	each []*lease.Renewal
	open int           // how many are pending
	done chan struct{} // closed when none is pending
}

// renewalQueue passes renewals from callers to the goroutine that serves them.
type renewalQueue struct {
	calls   chan *renewals
	stopped chan struct{} // closed when the goroutine has ended
}

// renewalCallsMax is the capacity of a queue. Further callers block.
const renewalCallsMax = 64

func newRenewalQueue() renewalQueue {
	return renewalQueue{calls: make(chan *renewals, renewalCallsMax), stopped: make(chan struct{})}
}

var errQueueStopped = errors.New("server: this member is shutting down")

// renew returns when all renewals have a result. After an error they belong to the queue, and may still change.
func (q *renewalQueue) renew(ctx context.Context, each []*lease.Renewal) error {
	r := &renewals{each: each, open: len(each), done: make(chan struct{})}
	select {
	case q.calls <- r:
	case <-ctx.Done():
		return ctx.Err()
	case <-q.stopped:
		return errQueueStopped
	}
	select {
	case <-r.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-q.stopped:
		return errQueueStopped
	}
}

// retryPauseMin and retryPauseMax bound the pause between two attempts to renew a lease.
const retryPauseMin, retryPauseMax = 5 * time.Millisecond, 200 * time.Millisecond

// renew renews leases, wherever they are kept, and returns the time to live of each: 0 if the lease is gone.
func (s *Member) renew(ctx context.Context, ids []int64) ([]int64, error) {
	waiting, cancel := s.Deadline(ctx)
	defer cancel()
	ttls := make([]int64, len(ids))
	open := make([]int, len(ids)) // the indexes in ids of the pending renewals
	for i := range open {
		open[i] = i
	}
	for pause := retryPauseMin; ; pause = min(2*pause, retryPauseMax) {
		each := make([]*lease.Renewal, len(open))
		for i, index := range open {
			each[i] = &lease.Renewal{ID: ids[index]}
		}
		if s.renewAtLessor(waiting, each) == nil {
			left := open[:0]
			for i, index := range open {
				switch each[i].Err {
				case nil:
					ttls[index] = each[i].TTL
				case kv.ErrLeaseNotFound:
				default:
					left = append(left, index)
				}
			}
			if open = left; len(open) == 0 {
				return ttls, nil
			}
		}
		if err := s.backOff(ctx, waiting, pause); err != nil {
			return nil, err
		}
	}
}

// renewAtLessor renews locally if this member is the leader, and otherwise forwards to the leader.
func (s *Member) renewAtLessor(ctx context.Context, each []*lease.Renewal) error {
	if s.isLeader() {
		return s.lessor.renew(ctx, each)
	}
	return s.forwarder.renew(ctx, each)
}

// backOff waits before the next attempt. If the attempts have taken too long, it returns what the client sees.
func (s *Member) backOff(ctx, waiting context.Context, pause time.Duration) error {
	select {
	case <-time.After(pause):
		return nil
	case <-s.lessor.stopped:
		return rpctypes.ErrGRPCStopped
	case <-waiting.Done():
	}
	if ended := etcdapi.ContextError(ctx); ended != nil {
		return ended
	}
	if !s.View.HasLeader() {
		return rpctypes.ErrGRPCNoLeader
	}
	return rpctypes.ErrGRPCTimeout
}

// forwarder passes renewals on to the leader, in etcd's own messages. Renewals that wait at the same time go
// together. Only the goroutine of run sends them.
type forwarder struct {
	renewalQueue
	view    *view
	store   raftnode.Store
	peers   raftnode.Peers
	timeout time.Duration // for the responses to one batch

	// Owned by run.
	leader      uint64 // the member at the other end of stream; 0 without a stream
	off         bool   // the leader was informed that this member believes authentication is off
	stream      pb.Lease_LeaseKeepAliveClient
	closeStream context.CancelFunc
}

const (
	// RenewalBatchMax is the size at which a batch is sent. A call has at most as many, so a batch has fewer than twice
	// as many. Its responses then fit into the stream's flow control window. Otherwise two members could deadlock.
	RenewalBatchMax = 256
	// TTLNotYet is the TTL that makes the forwarding member retry: lease.ErrNotYet.
	TTLNotYet = -1
)

var errNoLeader = errors.New("server: no leader to forward the request to")

func newForwarder(config Config, v *view, st raftnode.Store, p raftnode.Peers) *forwarder {
	return &forwarder{
		renewalQueue: newRenewalQueue(), view: v, store: st, peers: p,
		timeout: 2 * config.ElectionTimeout, closeStream: func() {},
	}
}

func (p *forwarder) run(ctx context.Context) {
	defer close(p.stopped)
	defer func() { p.closeStream() }()
	for {
		var calls []*renewals
		select {
		case first := <-p.calls:
			calls = p.gather(first)
		case <-ctx.Done():
			return
		}
		err := p.forward(ctx, calls)
		if err != nil {
			p.closeStream()
			p.leader = 0
		}
		for _, r := range calls {
			for _, one := range r.each {
				if err != nil {
					one.Err = err
				}
			}
			close(r.done)
		}
	}
}

// gather returns the first call, and those that are waiting after it.
func (p *forwarder) gather(first *renewals) []*renewals {
	calls, n := []*renewals{first}, len(first.each)
	for n < RenewalBatchMax {
		select {
		case next := <-p.calls:
			calls, n = append(calls, next), n+len(next.each)
		default:
			return calls
		}
	}
	return calls
}

// forward sends a batch to the leader and receives the responses, which come in request order.
func (p *forwarder) forward(ctx context.Context, calls []*renewals) error {
	if err := p.dial(ctx); err != nil {
		return err
	}
	defer time.AfterFunc(p.timeout, p.closeStream).Stop()
	for _, r := range calls {
		for _, one := range r.each {
			if err := p.stream.Send(&pb.LeaseKeepAliveRequest{ID: one.ID}); err != nil {
				return err
			}
		}
	}
	for _, r := range calls {
		for _, one := range r.each {
			resp, err := p.stream.Recv()
			if err != nil {
				return err
			}
			switch one.TTL = resp.TTL; resp.TTL {
			case 0:
				one.Err = kv.ErrLeaseNotFound
			case TTLNotYet:
				one.Err = lease.ErrNotYet
			}
		}
	}
	return nil
}

// dial opens a stream to the leader, unless there is one.
func (p *forwarder) dial(ctx context.Context) error {
	p.view.Refresh()
	leader, off := p.view.Leader.Load(), !p.store.Auth().Enabled()
	switch {
	case leader == 0, leader == p.view.SelfID:
		return errNoLeader
	case leader == p.leader && off == p.off:
		return nil
	}
	p.closeStream()
	p.leader = 0
	conn, err := p.peers.Conn(balsa.NodeID(leader))
	if err != nil {
		return err
	}
	ctx, p.closeStream = context.WithCancel(ctx)
	if off {
		ctx = withAuthOff(ctx)
	}
	if p.stream, err = pb.NewLeaseClient(conn).LeaseKeepAlive(ctx); err != nil {
		return err
	}
	p.leader, p.off = leader, off
	return nil
}
