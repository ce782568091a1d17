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

// Session is a lease that is renewed for as long as a command runs. The command holds a lock or a lead by a key
// that belongs to this lease.
type Session struct {
	app     *cli.App
	Client  *Client
	LeaseID int64
	// Ctx is the context of the command. It also ends when the lease has ended, with errLeaseEnded as its cause.
	Ctx  context.Context
	stop func() // ends the renewals
}

// ErrSessionLost is the error of a command whose lease has ended.
var ErrSessionLost = errors.New("lost: the lease has ended, as no server could renew it in time or somebody has " +
	"revoked it")

func NewSession(ctx context.Context, a *cli.App, c *Client, ttl int64) (*Session, error) {
	asked := time.Now()
	r, err := c.GrantLease(ctx, ttl)
	if err != nil {
		return nil, err
	}
	h := &Session{app: a, Client: c, LeaseID: r.ID}
	k := &KeepAliveLoop{Conn: NewFailover(a, c), ID: r.ID, ttl: time.Duration(r.TTL) * time.Second}
	k.Conn.Established, k.deadline = true, asked.Add(k.ttl)
	// The renewals outlive ctx: a command that is being stopped keeps its lock or lead until it releases it.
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

// Lost reports whether the lease ended before release was called.
func (h *Session) Lost() bool { return errors.Is(context.Cause(h.Ctx), ErrLeaseExpired) }

// Release ends the lease, and with it the lock or the lead, so that others need not wait until its time is over.
func (h *Session) Release() error {
	h.stop()
	ctx, cancel := context.WithTimeout(context.Background(), h.Client.Timeout)
	defer cancel()
	r := NewFailover(h.app, h.Client)
	defer r.Close()
	r.Established = true
	err := r.call(ctx, h.Client.Timeout/2, func(ctx context.Context, conn *grpc.ClientConn) error {
		_, err := pb.NewLeaseClient(conn).LeaseRevoke(ctx, &pb.LeaseRevokeRequest{ID: h.LeaseID})
		return err
	})
	var answer *CallFailure
	if err == nil || errors.As(err, &answer) && IsMessage(answer.Message, rpctypes.ErrGRPCLeaseNotFound) {
		return nil
	}
	return fmt.Errorf("not released: others wait until lease %s ends by itself: %w", LeaseID(h.LeaseID), err)
}

// GrantLease makes a lease. If the answer is lost, it is safe to make another one: the first lease ends by itself.
func (c *Client) GrantLease(ctx context.Context, ttl int64) (r *pb.LeaseGrantResponse, err error) {
	err = c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		r, err = pb.NewLeaseClient(conn).LeaseGrant(ctx, &pb.LeaseGrantRequest{TTL: ttl})
		return err
	})
	return r, err
}

// LeaseID returns the ID of a lease as etcdctl writes it for people.
func LeaseID(id int64) string { return fmt.Sprintf("%016x", uint64(id)) }
