package client

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/internal/server/etcdapi/concurrency"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// Remote adapts a Failover to the lock and election recipes. Their writes are idempotent, so every request may be
// retried. It is not safe for concurrent use.
type Remote struct{ Conn *Failover }

var _ concurrency.Cluster = (*Remote)(nil)

func (c *Remote) Range(ctx context.Context, request *pb.RangeRequest) (r *pb.RangeResponse, err error) {
	err = c.Conn.Call(ctx, c.Conn.client.Timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err = pb.NewKVClient(conn).Range(ctx, request)
		return err
	})
	return r, err
}

func (c *Remote) Txn(ctx context.Context, request *pb.TxnRequest) (r *pb.TxnResponse, err error) {
	err = c.Conn.Call(ctx, c.Conn.client.Timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err = pb.NewKVClient(conn).Txn(ctx, request)
		return err
	})
	return r, err
}

// errStopWatch stops a watch whose visitor is done.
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
