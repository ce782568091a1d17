package client

import (
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// ErrLeaseExpired is returned once a lease has ended, or may have ended because no server could be told in time that
// it is still needed.
var ErrLeaseExpired = errors.New("the lease has ended")

// KeepAliveLoop renews a lease, at any server that answers.
type KeepAliveLoop struct {
	Conn *Failover
	ID   int64
	// ttl is how long the lease lives after a renewal. It is zero until a server has said it.
	ttl time.Duration
	// deadline is the earliest time at which the lease can have ended, as far as this program knows. It counts from the
	// moment when the last renewal was sent, not from its answer: the server's time began somewhere between the
	// two.
	deadline time.Time
}

// RenewLease renews a lease once. If there is no such lease, the error is ErrGRPCLeaseNotFound.
func RenewLease(ctx context.Context, conn *grpc.ClientConn, id int64) (*pb.LeaseKeepAliveResponse, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(ctx)
	if err != nil {
		return nil, err
	}
	stream.Send(&pb.LeaseKeepAliveRequest{ID: id}) // if it fails, Recv returns the error
	r, err := stream.Recv()
	if err == nil && r.TTL <= 0 {
		err = rpctypes.ErrGRPCLeaseNotFound
	}
	return r, err
}

// Run renews the lease each time that a third of its life has passed, and reports each renewal to renewed. It
// returns when ctx or the lease ends.
func (k *KeepAliveLoop) Run(ctx context.Context, renewed func(*pb.LeaseKeepAliveResponse) error) error {
	for {
		r, err := k.renew(ctx)
		if err != nil {
			return err
		}
		if err := renewed(r); err != nil {
			return err
		}
		select {
		case <-time.After(k.ttl / 3):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

func (k *KeepAliveLoop) renew(ctx context.Context) (r *pb.LeaseKeepAliveResponse, err error) {
	timeout := k.Conn.client.Timeout
	if k.ttl > 0 { // a silent server must leave time to ask another one
		timeout = min(timeout, k.ttl/4)
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, k.deadline, ErrLeaseExpired)
		defer cancel()
	}
	var asked time.Time
	err = k.Conn.call(ctx, timeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		asked = time.Now()
		r, err = RenewLease(ctx, conn, k.ID)
		return err
	})
	var answer *CallFailure
	if errors.As(err, &answer) && IsMessage(answer.Message, rpctypes.ErrGRPCLeaseNotFound) {
		return nil, ErrLeaseExpired
	}
	if err != nil {
		return nil, err
	}
	k.ttl = time.Duration(r.TTL) * time.Second
	k.deadline = asked.Add(k.ttl)
	return r, nil
}
