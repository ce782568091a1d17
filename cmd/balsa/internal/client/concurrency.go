package client

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/concurrency"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Remote gives the recipes for locks and elections a cluster to work on. They never repeat a write that is not
// safe to repeat, so each call may be tried again. It belongs to one goroutine.
type Remote struct{ Conn *Failover }

var _ concurrency.Cluster = (*Remote)(nil)

func (c *Remote) Range(ctx context.Context, request *pb.RangeRequest) (r *pb.RangeResponse, err error) {
	err = c.Conn.call(ctx, c.Conn.client.Timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err = pb.NewKVClient(conn).Range(ctx, request)
		return err
	})
	return r, err
}

func (c *Remote) Txn(ctx context.Context, request *pb.TxnRequest) (r *pb.TxnResponse, err error) {
	err = c.Conn.call(ctx, c.Conn.client.Timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err = pb.NewKVClient(conn).Txn(ctx, request)
		return err
	})
	return r, err
}

// errStopWatch ends a watch that has seen enough.
var errStopWatch = errors.New("enough")

func (c *Remote) Watch(ctx context.Context, request *pb.WatchCreateRequest, visit func(*pb.WatchResponse) bool) error {
	w := &Watcher{Conn: c.Conn, Request: request}
	err := w.Run(ctx, func(r *pb.WatchResponse) error {
		if visit(r) {
			return nil
		}
		return errStopWatch
	})
	var canceled *CanceledError
	switch {
	case errors.Is(err, errStopWatch):
		return nil
	case errors.As(err, &canceled) && canceled.Response.CompactRevision > 0:
		return concurrency.ErrCompacted
	}
	return err
}
