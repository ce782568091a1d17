package undo

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/store/kv"
)

// leasesMax bounds the cache of lease states. It is cleared when it is full.
const leasesMax = 1 << 16

// Conn reaches a running cluster, with the caller's permissions. All requests of this package are idempotent.
type Conn interface {
	// Call retries a request across members and elections, for a bounded time. It returns ErrTooLarge for one that
	// exceeds the server's limit.
	Call(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) error
	// CallEach sends a request to each member that it knows, and joins their errors.
	CallEach(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) error
	// FailedWith reports whether an error of Call is one of these errors of etcd's API.
	FailedWith(err error, known ...error) bool
	// Watch delivers each event once and in order, until visit fails. Before it calls visit, it advances the request's
	// StartRevision past the response. It requests a progress notification for each token in progress. If the start
	// revision is compacted, it returns the oldest available one with the error.
	Watch(
		ctx context.Context, r *pb.WatchCreateRequest, progress <-chan struct{}, visit func(*pb.WatchResponse) error,
	) (compacted int64, _ error)
}

// ErrTooLarge is the error of Conn.Call for an oversized request.
var ErrTooLarge = errors.New("the request is too large: raise the servers' --max-request-bytes")

// KeyRange is a range as in etcd's requests.
type KeyRange struct{ Key, End []byte }

// Reader reads the past and present states of a running cluster, and the events between them.
type Reader struct {
	conn   Conn
	leases map[int64]bool
}

// NewReader returns a Reader, which is not safe for concurrent use.
func NewReader(conn Conn) *Reader { return &Reader{conn, map[int64]bool{}} }

// Header returns the cluster's ID and current revision. It needs no permission outside the range.
func (c *Reader) Header(ctx context.Context, keys KeyRange) (*pb.ResponseHeader, error) {
	response, err := c.get(ctx, &pb.RangeRequest{Key: keys.Key, CountOnly: true})
	return response.GetHeader(), err
}

func (c *Reader) get(ctx context.Context, r *pb.RangeRequest) (response *pb.RangeResponse, err error) {
	err = c.conn.Call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		response, err = pb.NewKVClient(conn).Range(ctx, r)
		return err
	})
	return response, err
}

func (c *Reader) txn(ctx context.Context, r *pb.TxnRequest) (response *pb.TxnResponse, err error) {
	err = c.conn.Call(ctx, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		response, err = pb.NewKVClient(conn).Txn(ctx, r)
		return err
	})
	return response, err
}

// Scan visits each key of a range once, in order. A broken stream resumes after the last key. visit must not use c.
func (c *Reader) Scan(ctx context.Context, keys KeyRange, revision int64, visit func(*kv.KeyValue) error) error {
	r := &pb.RangeRequest{Key: keys.Key, RangeEnd: keys.End, Revision: revision}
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
				if done = visitErr != nil || len(keys.End) == 0; done {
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
		if err := c.conn.Call(ctx, attempt); err != nil {
			return err
		}
	}
	return visitErr
}

func keyAfter(key []byte) []byte { return append(slices.Clip(key), 0) }

func (c *Reader) leaseExists(ctx context.Context, id int64) (bool, error) {
	if exists, ok := c.leases[id]; ok {
		return exists, nil
	}
	if len(c.leases) == leasesMax {
		clear(c.leases)
	}
	err := c.conn.Call(ctx, func(ctx context.Context, conn *grpc.ClientConn) error {
		response, err := pb.NewLeaseClient(conn).LeaseTimeToLive(ctx, &pb.LeaseTimeToLiveRequest{ID: id})
		if err == nil {
			c.leases[id] = response.TTL >= 0
		}
		return err
	})
	return c.leases[id], err
}
