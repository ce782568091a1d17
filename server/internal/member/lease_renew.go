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

// Leases are renewed by the active lessor: the leader's or, until that has taken over, the previous leader's. The other
// members forward their clients' renewals to the leader.

// renewals is the batch of renewals of one call, which waits for all of them.
type renewals struct {
	items   []*lease.Renewal
	pending int           // the number of renewals without a result
	done    chan struct{} // closed when none is pending
}

// renewalQueue passes renewals from callers to the goroutine that serves them.
type renewalQueue struct {
	calls   chan *renewals
	stopped chan struct{} // closed when the goroutine has exited
}

// renewalCallsMax is the capacity of a queue. Further callers block.
const renewalCallsMax = 64

func newRenewalQueue() renewalQueue {
	return renewalQueue{calls: make(chan *renewals, renewalCallsMax), stopped: make(chan struct{})}
}

var errQueueStopped = errors.New("server: this member is shutting down")

// renew returns when all renewals have a result. After an error they belong to the queue, and may still change.
func (q *renewalQueue) renew(ctx context.Context, items []*lease.Renewal) error {
	r := &renewals{items: items, pending: len(items), done: make(chan struct{})}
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

// renew renews leases at the active lessor, and returns the TTL of each, or 0 if the lease no longer exists.
func (s *Member) renew(ctx context.Context, ids []int64) ([]int64, error) {
	waiting, cancel := s.Deadline(ctx)
	defer cancel()
	ttls := make([]int64, len(ids))
	pending := make([]int, len(ids)) // the indexes in ids of the pending renewals
	for i := range pending {
		pending[i] = i
	}
	for pause := retryPauseMin; ; pause = min(2*pause, retryPauseMax) {
		items := make([]*lease.Renewal, len(pending))
		for i, index := range pending {
			items[i] = &lease.Renewal{ID: ids[index]}
		}
		if s.renewAtLessor(waiting, items) == nil {
			left := pending[:0]
			for i, index := range pending {
				switch items[i].Err {
				case nil:
					ttls[index] = items[i].TTL
				case kv.ErrLeaseNotFound:
				default:
					left = append(left, index)
				}
			}
			if pending = left; len(pending) == 0 {
				return ttls, nil
			}
		}
		if err := s.backOff(ctx, waiting, pause); err != nil {
			return nil, err
		}
	}
}

// renewAtLessor renews locally if this member is the leader, and otherwise forwards to the leader.
func (s *Member) renewAtLessor(ctx context.Context, items []*lease.Renewal) error {
	if s.isLeader() {
		return s.lessor.renew(ctx, items)
	}
	return s.forwarder.renew(ctx, items)
}

// backOff waits before the next attempt. After the request timeout it returns the client's error.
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

// forwarder forwards renewals to the leader in batches, using etcd's LeaseKeepAlive messages. Only the goroutine of run
// sends them.
type forwarder struct {
	renewalQueue
	view    *view
	store   raftnode.Store
	peers   raftnode.Peers
	timeout time.Duration // for the responses to one batch

	// Owned by run.
	leader      uint64 // the member at the other end of stream; 0 without a stream
	authOff     bool   // the leader was informed that this member believes authentication is off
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
			calls = p.collectBatch(first)
		case <-ctx.Done():
			return
		}
		err := p.forward(ctx, calls)
		if err != nil {
			p.closeStream()
			p.leader = 0
		}
		for _, r := range calls {
			for _, one := range r.items {
				if err != nil {
					one.Err = err
				}
			}
			close(r.done)
		}
	}
}

// collectBatch returns the first call and those queued behind it.
func (p *forwarder) collectBatch(first *renewals) []*renewals {
	calls, n := []*renewals{first}, len(first.items)
	for n < RenewalBatchMax {
		select {
		case next := <-p.calls:
			calls, n = append(calls, next), n+len(next.items)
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
		for _, one := range r.items {
			if err := p.stream.Send(&pb.LeaseKeepAliveRequest{ID: one.ID}); err != nil {
				return err
			}
		}
	}
	for _, r := range calls {
		for _, one := range r.items {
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
	case leader == p.leader && off == p.authOff:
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
	p.leader, p.authOff = leader, off
	return nil
}
