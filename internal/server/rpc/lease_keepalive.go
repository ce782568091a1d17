package rpc

import (
	"context"
	"errors"
	"io"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/server/call/roundtrip"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics"
)

// keepAliveServer is what the streams of renewals share.
type keepAliveServer struct {
	config  *member.Config
	view    *part.View
	metrics *metrics.Metrics
	reads   *reads.Barrier
	streams *member.Streams
}

func newKeepAliveServer(m *member.Member) *keepAliveServer {
	return &keepAliveServer{
		config: &m.Config, view: m.View, metrics: m.Metrics, reads: m.Reads, streams: m.Streams,
	}
}

// keepAlive serves a stream of renewals from a client or another member.
type keepAlive struct {
	*keepAliveServer
	stream  pb.Lease_LeaseKeepAliveServer
	ctx     context.Context // its cause is the error with which the stream ends
	renew   renewFunc
	isPeer  bool       // the caller is a member, which retries undecided renewals itself
	pending chan int64 // received lease IDs; closed when no more will come

	// Owned by respond.
	window    roundtrip.Window
	inFlight  []*keepAliveBatch // oldest first
	renewing  sync.WaitGroup
	undecided undecided
	isOpen    bool // more renewals may come
	renewed   renewedLeases
}

// renewFunc has the contract of renewer.renewFor. With an error, it may still return the first TTLs.
type renewFunc func(ctx context.Context, ids []int64, wait time.Duration) ([]int64, error)

// keepAliveBatch is the renewals of a stream that are served together.
type keepAliveBatch struct {
	ids      []int64
	isRetry  bool // of undecided leases
	revision int64
	wait     time.Duration                // see renewFunc
	charged  int64                        // bytes
	gone     [leases.RenewalBatchMax]bool // for each ID, whether an earlier batch has since reported it as gone

	done chan struct{} // closed when the fields below are set
	ttls []int64
	err  error
}

// A stream serves one batch of renewalsUncharged however little memory is free, so that no lease expires for lack of
// it. Each further renewal is charged renewalBytes, and each further batch in flight batchBytes, or it waits.
const renewalsUncharged, renewalBytes, batchBytes = 16, 160, 12 << 10

// serveStream responds in request order, except to undecided renewals. Renewals that arrive while the window is
// closed form the next batch, so one stream can renew thousands of leases per second.
func (s *keepAliveServer) serveStream(stream pb.Lease_LeaseKeepAliveServer, renew renewFunc, isPeer bool) error {
	ctx, done, err := s.streams.Begin(stream.Context())
	if err != nil {
		return err
	}
	k := &keepAlive{
		keepAliveServer: s, stream: stream, ctx: ctx, renew: renew, pending: make(chan int64, leases.RenewalBatchMax),
		window: roundtrip.NewWindow(&s.metrics.RoundTrips), isPeer: isPeer,
	}
	defer k.renewing.Wait()
	defer done()
	received := make(chan error, 1)
	go func() { received <- k.receive() }() // it ends with the call, because Recv fails then
	if err := k.respond(); err != nil {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	}
	return <-received
}

// receive reads lease IDs while earlier renewals are served.
func (k *keepAlive) receive() error {
	defer close(k.pending)
	for {
		r, err := k.stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		select {
		case k.pending <- r.ID:
		case <-k.ctx.Done():
			return nil
		}
	}
}

// respond serves batches until no more renewals will come.
func (k *keepAlive) respond() (err error) {
	for k.isOpen = true; err == nil && (k.isOpen || len(k.inFlight) > 0 || !k.undecided.isEmpty()); {
		var oldestDone <-chan struct{}
		if len(k.inFlight) > 0 {
			oldestDone = k.inFlight[0].done
		}
		ids, retry := roundtrip.Admit(&k.window, k.pending)
		if !k.isReceiving() {
			ids = nil
		}
		select {
		case id, ok := <-ids:
			k.isOpen = ok
			if ok {
				err = k.startBatch(id)
			}
		case <-k.undecided.due:
			err = k.retryUndecided()
		case <-oldestDone:
			err = k.finishOldest()
		case <-retry:
		case <-k.ctx.Done():
			err = k.ctx.Err()
		}
	}
	return err
}

func (k *keepAlive) isReceiving() bool { return k.isOpen && !k.undecided.isFull() }

// startBatch starts to renew a lease, and those whose IDs have arrived since.
func (k *keepAlive) startBatch(first int64) error {
	b := &keepAliveBatch{ids: []int64{first}, done: make(chan struct{})}
	mayStart := len(k.inFlight) == 0
	if !mayStart && budget.Of(k.ctx).FitsMainPool(batchBytes) {
		mayStart = k.charge(b, batchBytes)
	}
	if !mayStart {
		if err := k.drain(); err != nil {
			return err
		}
	}
	more := min(len(k.pending), leases.RenewalBatchMax-1)
	if more >= renewalsUncharged && !k.charge(b, int64(more)*renewalBytes) {
		more = renewalsUncharged - 1
	}
	for range more {
		b.ids = append(b.ids, <-k.pending)
	}
	return k.launch(b)
}

// retryUndecided retries one batch, while no other is in flight. So it starts after all requests that it responds to.
func (k *keepAlive) retryUndecided() error {
	if err := k.drain(); err != nil {
		return err
	}
	if err := k.launch(k.undecided.take()); err != nil {
		return err
	}
	err := k.drain()
	// The timeout ends the stream. So it comes after the decided responses, and not while other leases need the stream.
	servesOthers := k.isReceiving() && k.renewed.hasAnyBut(&k.undecided)
	if err == nil && !servesOthers && k.undecided.hasTimedOut(k.config.Timeout) {
		return rpctypes.ErrGRPCTimeout
	}
	return err
}

// launch puts a batch in flight.
func (k *keepAlive) launch(b *keepAliveBatch) error {
	b.wait = k.undecided.wait()
	// Read the revision before the renewal. A client must not see a lease renewed at a revision at which it had already
	// expired.
	b.revision = k.reads.ServedRevision()
	k.inFlight = append(k.inFlight, b)
	k.window.Start()
	if k.window.IsPipelined() {
		k.renewing.Go(func() { k.serve(b) })
		return nil
	}
	k.serve(b)
	return k.drain()
}

func (k *keepAlive) charge(b *keepAliveBatch, bytes int64) bool {
	if budget.Of(k.ctx).Take(bytes) != nil {
		return false
	}
	b.charged += bytes
	return true
}

func (k *keepAlive) serve(b *keepAliveBatch) {
	b.ttls, b.err = k.renew(k.ctx, b.ids, b.wait)
	close(b.done)
}

// drain finishes all batches in flight.
func (k *keepAlive) drain() (err error) {
	for err == nil && len(k.inFlight) > 0 {
		err = k.finishOldest()
	}
	return err
}

// finishOldest waits for the oldest batch, and sends its responses.
func (k *keepAlive) finishOldest() error {
	b := k.inFlight[0]
	<-b.done
	k.inFlight = slices.Delete(k.inFlight, 0, 1)
	k.window.Finish()
	defer budget.Of(k.ctx).Give(b.charged)
	//mutant:false 2 lease-renewed-after-it-was-gone
	if b.err == nil && b.renewsGone() { // the earlier batch may have been retried, and have the newer result
		b.ttls, b.err = k.renew(k.ctx, b.ids, b.wait)
	}
	if b.err != nil && b.renewsGone() {
		return b.err
	}
	b.ids = b.ids[:len(b.ttls)]
	k.noteGone(b)
	header := k.view.FillHeader(&pb.ResponseHeader{}, b.revision)
	for i, id := range b.ids {
		if err := k.sendOrQueue(b, &pb.LeaseKeepAliveResponse{Header: header, ID: id, TTL: b.ttls[i]}); err != nil {
			return err
		}
	}
	return b.err
}

// sendOrQueue sends a response, unless the renewal must be retried for a client.
func (k *keepAlive) sendOrQueue(b *keepAliveBatch, r *pb.LeaseKeepAliveResponse) (err error) {
	isFinal := r.TTL != renewal.TTLNotYet || k.isPeer
	if r.TTL > 0 {
		k.renewed.add(r.ID)
	}
	switch {
	case isFinal && b.isRetry:
		for owed := k.undecided.remove(r.ID); owed > 0 && err == nil; owed-- {
			err = k.stream.Send(r)
		}
	case isFinal:
		err = k.stream.Send(r)
	case b.isRetry:
		k.undecided.schedule(r.ID)
	default:
		k.undecided.add(r.ID)
	}
	return err
}

// noteGone marks the leases that a finished batch has not found in the batches after it.
func (k *keepAlive) noteGone(finished *keepAliveBatch) {
	if len(k.inFlight) == 0 || !slices.Contains(finished.ttls, 0) {
		return
	}
	gone := map[int64]bool{}
	for i, id := range finished.ids {
		gone[id] = finished.ttls[i] == 0
	}
	for _, b := range k.inFlight {
		for i, id := range b.ids {
			b.gone[i] = b.gone[i] || gone[id]
		}
	}
}

func (b *keepAliveBatch) renewsGone() bool {
	for i, ttl := range b.ttls {
		if ttl > 0 && b.gone[i] {
			return true
		}
	}
	return false
}
