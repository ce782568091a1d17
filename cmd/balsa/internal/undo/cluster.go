package undo

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

const (
	// retryTimeoutsMax bounds the retries of a request, in multiples of --command-timeout. Then the command fails.
	retryTimeoutsMax = 12
	// leasesMax bounds the cache of lease states. It is cleared when it is full.
	leasesMax = 1 << 16
)

var errTooLarge = errors.New("the request is too large: raise the servers' --max-request-bytes")

// keyRange is a range as in etcd's requests.
type keyRange struct{ key, end []byte }

// cluster sends idempotent requests, and retries them across endpoints and elections.
type cluster struct {
	*client.Failover
	timeout time.Duration
	leases  map[int64]bool
}

func newCluster(a *cli.App, c *client.Client) *cluster {
	return &cluster{client.NewFailover(a, c), c.Timeout, map[int64]bool{}}
}

func (c *cluster) call(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, retryTimeoutsMax*c.timeout,
		errors.New(`no member served the request in time: check "balsa status"`))
	defer cancel()
	var oversized error
	err := c.Call(ctx, c.timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		err := do(ctx, conn)
		if client.IsTooLarge(err) { // its code may be that of an overload, which would be retried
			oversized, err = errTooLarge, nil
		}
		return err
	})
	return cmp.Or(err, oversized)
}

// header returns the cluster's ID and current revision. It needs no permission outside the range.
func (c *cluster) header(ctx context.Context, keys keyRange) (*pb.ResponseHeader, error) {
	response, err := c.get(ctx, &pb.RangeRequest{Key: keys.key, CountOnly: true})
	return response.GetHeader(), err
}

func (c *cluster) get(ctx context.Context, r *pb.RangeRequest) (response *pb.RangeResponse, err error) {
	err = c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		response, err = pb.NewKVClient(conn).Range(ctx, r)
		return err
	})
	return response, err
}

func (c *cluster) txn(ctx context.Context, r *pb.TxnRequest) (response *pb.TxnResponse, err error) {
	err = c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		response, err = pb.NewKVClient(conn).Txn(ctx, r)
		return err
	})
	return response, err
}

// scan visits each key of a range once, in order. A broken stream resumes after the last key. visit must not use c.
func (c *cluster) scan(ctx context.Context, keys keyRange, revision int64, visit func(*kv.KeyValue) error) error {
	r := &pb.RangeRequest{Key: keys.key, RangeEnd: keys.end, Revision: revision}
	var done bool
	var visitErr error
	attempt := func(ctx context.Context, conn *grpc.ClientConn) error {
		start := r.Key
		stream, err := pb.NewKVClient(conn).RangeStream(ctx, r)
		for err == nil {
			var part *pb.RangeStreamResponse
			part, err = stream.Recv()
			for _, k := range part.GetRangeResponse().GetKvs() {
				visitErr = visit(&kv.KeyValue{
					Key: k.Key, Value: k.Value, Lease: k.Lease,
					CreateRevision: k.CreateRevision, ModRevision: k.ModRevision,
				})
				r.Key = keyAfter(k.Key)
				if done = visitErr != nil || len(keys.end) == 0; done {
					return nil
				}
			}
		}
		// Progress counts as success, or the timeout would limit the size of the range.
		if done = errors.Is(err, io.EOF); done || !bytes.Equal(r.Key, start) {
			return nil
		}
		return err
	}
	for !done {
		if err := c.call(ctx, attempt); err != nil {
			return err
		}
	}
	return visitErr
}

func keyAfter(key []byte) []byte { return append(slices.Clip(key), 0) }

func (c *cluster) leaseExists(ctx context.Context, id int64) (bool, error) {
	if exists, ok := c.leases[id]; ok {
		return exists, nil
	}
	if len(c.leases) == leasesMax {
		clear(c.leases)
	}
	err := c.call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		response, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		if err == nil {
			c.leases[id] = response.TTL >= 0
		}
		return err
	})
	return c.leases[id], err
}
