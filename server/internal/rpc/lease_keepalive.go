package rpc

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/memory"
	"github.com/balsa-raft/balsa/server/internal/member"
)

// keepAlive serves a stream of renewals from a client or another member.
type keepAlive struct {
	*member.Member
	stream  pb.Lease_LeaseKeepAliveServer
	ctx     context.Context // its cause is the error with which the stream ends
	renew   func(context.Context, []int64) ([]int64, error)
	pending chan int64 // received lease IDs; closed when no more will come
	charged int64      // bytes charged for the current batch
}

// A stream serves batches of renewalsUncharged however little memory is free, so that no lease expires for lack of it.
// Each further renewal is charged renewalBytes, or waits for the next batch.
const renewalsUncharged, renewalBytes = 16, 160

// serveKeepAlive responds in request order. Renewals that arrive during a batch form the next batch, so one stream can
// renew thousands of leases per second.
func serveKeepAlive(
	s *member.Member, stream pb.Lease_LeaseKeepAliveServer, renew func(context.Context, []int64) ([]int64, error),
) error {
	ctx, done, err := s.BeginStream(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	k := &keepAlive{
		Member: s, stream: stream, ctx: ctx, renew: renew, pending: make(chan int64, member.RenewalBatchMax),
	}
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
func (k *keepAlive) respond() error {
	for {
		memory.Of(k.ctx).Give(k.charged)
		k.charged = 0
		ids, err := k.next()
		if len(ids) == 0 || err != nil {
			return err
		}
		// Read the revision before the renewal. A client must not see a lease renewed at a revision at which it had
		// already expired.
		revision, _ := k.Store.Revision()
		ttls, err := k.renew(k.ctx, ids)
		if err != nil {
			return err
		}
		header := k.View.FillHeader(&pb.ResponseHeader{}, revision)
		for i, id := range ids {
			if err := k.stream.Send(&pb.LeaseKeepAliveResponse{Header: header, ID: id, TTL: ttls[i]}); err != nil {
				return err
			}
		}
	}
}

// next waits for a lease ID, and returns it with all that have arrived since. It returns none when no more will come.
func (k *keepAlive) next() (ids []int64, err error) {
	select {
	case id, ok := <-k.pending:
		if !ok {
			return nil, nil
		}
		ids = append(ids, id)
	case <-k.ctx.Done():
		return nil, k.ctx.Err()
	}
	more := min(len(k.pending), member.RenewalBatchMax-1)
	if bytes := int64(more) * renewalBytes; more >= renewalsUncharged && memory.Of(k.ctx).Take(bytes) == nil {
		k.charged = bytes
	} else {
		more = min(more, renewalsUncharged-1)
	}
	for range more {
		ids = append(ids, <-k.pending)
	}
	return ids, nil
}
