package client

import (
	"context"
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// ErrLeaseExpired is returned once a lease has expired, or may have because it could not be renewed in time.
var ErrLeaseExpired = errors.New("the lease has expired")

// KeepAliveLoop renews a lease at any reachable server.
type KeepAliveLoop struct {
	Conn *Failover
	ID   int64
	// ttl is the lease's TTL. It is zero until a server has reported it.
	ttl time.Duration
	// deadline is the earliest time at which the lease can have expired. It counts from when the last renewal was sent,
	// not from its response: the server's timer started somewhere between the two.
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

// Run renews the lease every third of its TTL, and passes each response to renewed. It returns when ctx is done or the
// lease has expired.
func (k *KeepAliveLoop) Run(ctx context.Context, renewed func(*pb.LeaseKeepAliveResponse) error) error {
	for {
		r, err := k.renew(ctx)
		if err != nil {
			return err
		}
		if err := renewed(r); err != nil {
			return err
		}
		if !wakeup.Sleep(ctx, k.ttl/3) {
			return context.Cause(ctx)
		}
	}
}

func (k *KeepAliveLoop) renew(ctx context.Context) (r *pb.LeaseKeepAliveResponse, err error) {
	timeout := k.Conn.client.Timeout
	if k.ttl > 0 { // an unresponsive server must leave time to try another
		timeout = min(timeout, k.ttl/4)
		var cancel context.CancelFunc
		ctx, cancel = context.WithDeadlineCause(ctx, k.deadline, ErrLeaseExpired)
		defer cancel()
	}
	var asked time.Time
	err = k.Conn.Call(ctx, timeout, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		asked = time.Now()
		r, err = RenewLease(ctx, conn, k.ID)
		return err
	})
	if FailedWith(err, rpctypes.ErrGRPCLeaseNotFound) {
		return nil, ErrLeaseExpired
	}
	if err != nil {
		return nil, err
	}
	k.ttl = time.Duration(r.TTL) * time.Second
	k.deadline = asked.Add(k.ttl)
	return r, nil
}
