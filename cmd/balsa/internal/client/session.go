package client

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/job"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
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
	// Conn is for the requests about the key.
	Conn *Failover
	// Ctx is the command's context. It is also canceled when the session is lost.
	Ctx    context.Context
	cancel context.CancelFunc

	// held outlives a signal: a command that is stopping keeps its lock or leadership until it releases it.
	held      context.Context
	endHeld   context.CancelFunc
	deadlines chan time.Time // has the newest one
	loops     sync.WaitGroup
}

// ErrSessionLost is the error of a command whose key is gone, or may be.
var ErrSessionLost = errors.New(
	"lost: the key was deleted, the lease was revoked, or no server could renew the lease in time")

func NewSession(ctx context.Context, a *cli.App, c *Client, ttl int64) (*Session, error) {
	asked := time.Now()
	r, err := c.GrantLease(ctx, ttl)
	if err != nil {
		return nil, err
	}
	h := &Session{app: a, Client: c, LeaseID: r.ID, Conn: NewFailover(a, c), deadlines: make(chan time.Time, 1)}
	h.Conn.Established = true
	h.Ctx, h.cancel = context.WithCancel(ctx)
	h.held, h.endHeld = context.WithCancel(context.WithoutCancel(ctx))
	k := &KeepAliveLoop{Conn: NewFailover(a, c), ID: r.ID, ttl: time.Duration(r.TTL) * time.Second}
	k.Conn.Established, k.deadline = true, asked.Add(k.ttl)
	h.setDeadline(k.deadline)
	h.loops.Go(func() {
		defer k.Conn.Close()
		defer h.end() // without renewals the lease expires, whatever the error
		_ = k.Run(h.held, func(*pb.LeaseKeepAliveResponse) error {
			h.setDeadline(k.deadline)
			return nil
		})
	})
	return h, nil
}

func (h *Session) setDeadline(deadline time.Time) {
	select {
	case <-h.deadlines:
	default:
	}
	h.deadlines <- deadline
}

func (h *Session) end() {
	h.endHeld() // a caller that waits on Ctx asks Lost for the cause
	h.cancel()
}

// Guard makes the session lost as soon as awaitDeletion returns nil. From now on, only that may use Conn.
func (h *Session) Guard(awaitDeletion func(context.Context) error) {
	h.Conn.onWaiting = func(error) {} // the renewals report an outage
	h.loops.Go(func() {
		defer h.end()
		for awaitDeletion(h.held) != nil { // the server may have too many watchers
			if !wakeup.Sleep(h.held, retryPauseMax) {
				return
			}
		}
	})
}

// Lost reports whether another client may have the lock or the leadership. It is also true after Release.
func (h *Session) Lost() bool { return h.held.Err() != nil }

// Lock describes the session to a job that has this entry in its environment.
func (h *Session) Lock(variable string) job.Lock {
	return job.Lock{Variable: variable, Lost: h.held.Done(), Deadlines: h.deadlines}
}

// Release revokes the lease, so that other clients need not wait for its TTL.
func (h *Session) Release() error {
	h.end()
	h.loops.Wait()
	h.Conn.Close()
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
