package client

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// Session is a lease that is kept alive while a command runs. The key of the command's lock or leadership is attached
// to it.
type Session struct {
	app     *cli.App
	Client  *Client
	LeaseID int64
	// Ctx is the command's context. It is also canceled when the lease expires, with ErrLeaseExpired as its cause.
	Ctx  context.Context
	stop func() // stops the renewals
}

// ErrSessionLost is the error of a command whose lease has expired.
var ErrSessionLost = errors.New("lost: the lease was revoked, or expired because no server could renew it in time")

func NewSession(ctx context.Context, a *cli.App, c *Client, ttl int64) (*Session, error) {
	asked := time.Now()
	r, err := c.GrantLease(ctx, ttl)
	if err != nil {
		return nil, err
	}
	h := &Session{app: a, Client: c, LeaseID: r.ID}
	k := &KeepAliveLoop{Conn: NewFailover(a, c), ID: r.ID, ttl: time.Duration(r.TTL) * time.Second}
	k.Conn.Established, k.deadline = true, asked.Add(k.ttl)
	// The renewals outlive ctx: a command that is stopping keeps its lock or leadership until it releases it.
	renewing, stop := context.WithCancel(context.WithoutCancel(ctx))
	held, ended := context.WithCancelCause(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer k.Conn.Close()
		ended(k.Run(renewing, func(*pb.LeaseKeepAliveResponse) error { return nil }))
	}()
	h.Ctx, h.stop = held, func() { stop(); <-done }
	return h, nil
}

// Lost reports whether the lease expired before Release was called.
func (h *Session) Lost() bool { return errors.Is(context.Cause(h.Ctx), ErrLeaseExpired) }

// Release revokes the lease, so that other clients need not wait for its TTL.
func (h *Session) Release() error {
	h.stop()
	ctx, cancel := context.WithTimeout(context.Background(), h.Client.Timeout)
	defer cancel()
	r := NewFailover(h.app, h.Client)
	defer r.Close()
	r.Established = true
	err := r.Call(ctx, h.Client.Timeout/2, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: h.LeaseID})
		return err
	})
	if err == nil || FailedWith(err, rpctypes.ErrGRPCLeaseNotFound) {
		return nil
	}
	return fmt.Errorf("release failed: other clients wait until lease %s expires: %w", LeaseID(h.LeaseID), err)
}

// GrantLease creates a lease. It is safe to retry after a lost response: the first lease just expires.
func (c *Client) GrantLease(ctx context.Context, ttl int64) (r *pb.LeaseGrantResponse, err error) {
	err = c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err = pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: ttl})
		return err
	})
	return r, err
}

// LeaseID formats a lease ID as etcdctl does.
func LeaseID(id int64) string { return fmt.Sprintf("%016x", uint64(id)) }
