package undo

import (
	"cmp"
	"context"
	"errors"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/undo"
)

// retryTimeoutsMax bounds the retries of a request, in multiples of --command-timeout. Then the command fails.
const retryTimeoutsMax = 12

// endpoints is the undo.Conn of --endpoints.
type endpoints struct {
	client   *client.Client
	failover *client.Failover
}

func (c endpoints) Call(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) error {
	ctx, cancel := context.WithTimeoutCause(ctx, retryTimeoutsMax*c.client.Timeout,
		errors.New(`no member served the request in time: check "balsa status"`))
	defer cancel()
	var oversized error
	err := c.failover.Call(ctx, c.client.Timeout, func(ctx context.Context, conn *grpc.ClientConn) error {
		err := do(ctx, conn)
		if client.IsTooLarge(err) { // its code may be that of an overload, which would be retried
			oversized, err = undo.ErrTooLarge, nil
		}
		return err
	})
	return cmp.Or(err, oversized)
}

func (c endpoints) CallEach(ctx context.Context, do func(context.Context, *grpc.ClientConn) error) (errs error) {
	for _, endpoint := range c.client.Endpoints {
		one := *c.client
		one.Endpoints = []string{endpoint}
		errs = errors.Join(errs, one.Call(ctx, true, do))
	}
	return errs
}

func (endpoints) FailedWith(err error, known ...error) bool { return client.FailedWith(err, known...) }

func (c endpoints) Watch(
	ctx context.Context, r *pb.WatchCreateRequest, progress <-chan struct{}, visit func(*pb.WatchResponse) error,
) (compacted int64, _ error) {
	w := client.Watcher{Conn: c.failover, Request: r, Progress: progress}
	err := w.Run(ctx, visit)
	if canceled, ok := errors.AsType[*client.CanceledError](err); ok {
		compacted = canceled.Response.CompactRevision
	}
	return compacted, err
}
