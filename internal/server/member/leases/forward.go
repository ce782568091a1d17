package leases

import (
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/call/roundtrip"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// forwarder forwards batches of renewals to the leader on a stream of etcd's LeaseKeepAlive messages. The leader
// confirms each renewal before it responds there.
type forwarder struct {
	renewalQueue
	manager   *Manager
	start     func(func())
	batchDone chan struct{} // has capacity for a whole window

	// Owned by run.
	window roundtrip.Window
	stream *forwardStream // nil if there is none
}

// forwardStream is a stream to one leader. forwarder.run sends on it, and forwarder.receive receives.
type forwardStream struct {
	pb.Lease_LeaseKeepAliveClient
	leader  *part.Leadership
	conn    *part.PeerConn
	authOff bool            // the leader was informed that this member believes authentication is off
	ctx     context.Context // ends when the stream fails, or the leader changes
	cancel  context.CancelFunc
	sent    chan forwardedBatch // has capacity for a whole window
}

// forwardedBatch waits for the leader's responses.
type forwardedBatch struct {
	*renewalBatch
	stopConfirming context.CancelFunc
}

var errNoLeader = errors.New("server: no leader to forward the request to")

func newForwarder(s *Manager, start func(func())) *forwarder {
	return &forwarder{
		renewalQueue: newRenewalQueue(), manager: s, start: start,
		batchDone: make(chan struct{}, roundtrip.BatchesMax), window: roundtrip.NewWindow(&s.Metrics.RoundTrips),
	}
}

func (f *forwarder) run(ctx context.Context) {
	defer close(f.stopped)
	defer f.closeStream()
	for ctx.Err() == nil {
		calls, retry := roundtrip.Admit(&f.window, f.calls)
		select {
		case first := <-calls:
			err := f.openStream(ctx)
			b := f.collectBatch(first)
			if err != nil {
				b.finish(nil, err)
			} else {
				f.send(b)
			}
		case <-f.batchDone:
			f.window.Finish()
		case <-retry:
		case <-ctx.Done():
		}
	}
}

// openStream opens a stream to the leader, unless there is a usable one.
func (f *forwarder) openStream(ctx context.Context) error {
	leader, authOff := f.manager.View.LastLeader(), !f.manager.Store.Auth().Enabled()
	isOpen := f.stream != nil && f.stream.ctx.Err() == nil
	if isOpen && f.stream.leader == leader && f.stream.authOff == authOff && !leader.IsOutOfContact() {
		return nil
	}
	f.closeStream()
	conn, err := f.manager.leaseConn(leader)
	if err != nil {
		return err
	}
	if authOff {
		ctx = withAuthOff(ctx)
	}
	ctx, cancel := leader.Bind(ctx)
	conn.StartRequest()
	client, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	conn.FinishRequest()
	if err != nil {
		cancel()
		return err
	}
	s := &forwardStream{
		Lease_LeaseKeepAliveClient: client, leader: leader, conn: conn, authOff: authOff, ctx: ctx, cancel: cancel,
		sent: make(chan forwardedBatch, roundtrip.BatchesMax),
	}
	f.stream = s
	f.start(func() { f.receive(s) })
	return nil
}

// closeStream fails the batches in flight. Their callers retry.
func (f *forwarder) closeStream() {
	if f.stream != nil {
		f.stream.cancel()
		close(f.stream.sent)
		f.stream = nil
	}
}

func (f *forwarder) send(b *renewalBatch) {
	s := f.stream
	f.window.Start()
	s.conn.StartRequest()
	// Queue the batch before sending it, or both members could block on flow control.
	s.sent <- forwardedBatch{b, f.startConfirming(s, b)}
	for _, id := range b.ids {
		if s.Send(&pb.LeaseKeepAliveRequest{ID: id}) != nil {
			s.cancel()
			return
		}
	}
}

// startConfirming races the stream with a confirmation at this member, if that can be faster.
func (f *forwarder) startConfirming(s *forwardStream, b *renewalBatch) (stop context.CancelFunc) {
	if !f.manager.confirmsSooner(s.leader) {
		return func() {}
	}
	ctx, stop := context.WithCancel(s.ctx)
	f.start(func() {
		results, ok := f.manager.confirmAtFollower(ctx, s.leader, &renewals{ids: b.ids})
		if ok {
			b.finish(results, nil)
		}
	})
	return stop
}

// receive completes the batches of a stream. The responses come in request order.
func (f *forwarder) receive(s *forwardStream) {
	for b := range s.sent {
		b.finish(s.receiveResults(len(b.ids)))
		b.stopConfirming()
		s.conn.FinishRequest()
		f.batchDone <- struct{}{}
	}
}

func (s *forwardStream) receiveResults(n int) ([]renewal.Result, error) {
	// After a failure, a buffered response could belong to an earlier batch.
	if err := s.ctx.Err(); err != nil {
		return nil, err
	}
	results := make([]renewal.Result, n)
	for i := range results {
		response, err := s.Recv()
		if err != nil {
			s.cancel()
			return nil, err
		}
		results[i].TTL = response.TTL
	}
	return results, nil
}

// stayConnected keeps the connection to each leader open, until ctx ends. Otherwise the first renewals would wait four
// round trips for the dial, and five with TLS.
func (s *Manager) stayConnected(ctx context.Context) {
	for ctx.Err() == nil {
		leader := s.View.LastLeader()
		term, cancel := leader.Bind(ctx)
		if conn, err := s.leaseConn(leader); err == nil {
			conn.KeepOpen(term)
		}
		<-term.Done()
		cancel()
	}
}

// leaseConn returns the connection for lease requests to a leader.
func (s *Manager) leaseConn(leader *part.Leadership) (*part.PeerConn, error) {
	if leader.ID() == 0 || uint64(leader.ID()) == s.View.SelfID || leader.IsOutOfContact() {
		return nil, errNoLeader
	}
	return s.Peers.LeaseConn(leader.ID())
}
