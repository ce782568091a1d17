package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

// Failover keeps a long-running command, such as a watch or a lock, connected to a cluster. It has one connection, and
// moves to the next endpoint when that fails. It is not safe for concurrent use.
type Failover struct {
	client    *Client
	onWaiting func(error) // called once if all endpoints stay unreachable

	endpoint int // index of the current endpoint, or of the next one to try
	conn     *grpc.ClientConn
	// Established is set after the first success. From then on the command keeps retrying even if all endpoints fail.
	Established bool

	// Since the last success:
	failures     int
	errs         []error // the last error of each endpoint
	failingSince time.Time
	warned       bool
}

// A server that loses power or its network closes no connection. So the client sends a keepalive ping after
// pingInterval without traffic, and expects the reply within pingTimeout.
const (
	pingInterval = 10 * time.Second // gRPC's minimum; etcd servers accept 5 s
	pingTimeout  = 5 * time.Second
)

var KeepAlive = grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: pingInterval, Timeout: pingTimeout})

// Once all endpoints have failed, the command backs off between attempts.
const (
	retryPauseMin = 50 * time.Millisecond
	retryPauseMax = time.Second
)

func NewFailover(a *cli.App, c *Client) *Failover {
	r := &Failover{client: c, errs: make([]error, len(c.Endpoints)), onWaiting: func(err error) {
		fmt.Fprintln(a.Stderr, "Still waiting:", escape.Lines(err.Error()))
	}}
	if c.asEtcdctl { // it waits for a server that is still starting
		r.Established = true
		r.onWaiting = func(err error) { a.ToolLog("warn", "waiting for a server", err) }
	}
	return r
}

// connect returns the connection, or makes a new one.
func (r *Failover) connect(ctx context.Context) (*grpc.ClientConn, error) {
	if r.conn != nil {
		return r.conn, nil
	}
	conn, err := r.client.Dial(ctx, r.client.Endpoints[r.endpoint], KeepAlive)
	if err != nil {
		return nil, err
	}
	r.conn = conn
	return conn, nil
}

func (r *Failover) Close() {
	if r.conn != nil {
		r.conn.Close()
		r.conn = nil
	}
}

func (r *Failover) succeeded() { r.Established, r.failures, r.warned = true, 0, false }

// failed records that the current endpoint failed, and moves to the next one. If all have failed, it backs off. It
// returns an error only if the command must exit: it was interrupted, the error is not retryable, or no server was ever
// reachable.
func (r *Failover) failed(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if !isRetryable(err) {
		return CallError(err, true)
	}
	var unreachable *ConnectError
	if !errors.As(err, &unreachable) {
		err = &ConnectError{Endpoint: r.client.Endpoints[r.endpoint], Err: CallError(err, true)}
	}
	if r.failures == 0 {
		r.failingSince = time.Now()
	}
	r.failures++
	r.errs[r.endpoint] = err
	r.Close()
	r.endpoint = (r.endpoint + 1) % len(r.errs)
	if r.failures < len(r.errs) {
		return nil
	}
	late := time.Since(r.failingSince) > r.client.Timeout
	if all, reached := r.allFailed(); !r.Established && (late || !reached) {
		return all
	} else if late && !r.warned {
		r.warned = true
		r.onWaiting(all)
	}
	if !wakeup.Sleep(ctx, min(retryPauseMin*time.Duration(r.failures/len(r.errs)), retryPauseMax)) {
		return context.Cause(ctx)
	}
	return nil
}

// allFailed returns the error for a command that failed at all endpoints. reached reports whether any of them
// responded.
func (r *Failover) allFailed() (err error, reached bool) {
	for _, err := range r.errs {
		var resp *CallFailure
		if errors.As(err, &resp) {
			return errors.Join(r.errs...), true
		}
	}
	return &cli.ExitError{Code: cli.ExitConnect, Err: &UnreachableError{r.errs, r.client.HintFor(r.errs)}}, false
}

// isRetryable reports whether a call that failed with err may succeed at another server, or later at the same one.
func isRetryable(err error) bool {
	var unreachable *ConnectError
	if errors.As(err, &unreachable) || errors.Is(err, io.EOF) {
		return true
	}
	s := status.Convert(err)
	switch s.Code() {
	case codes.Unavailable, codes.DeadlineExceeded, codes.Canceled, codes.Internal:
		return true
	case codes.ResourceExhausted:
		return !etcdapi.IsError(err, rpctypes.ErrGRPCNoSpace)
	}
	return etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner)
}

// Call sends an idempotent request, and retries until it succeeds, ctx is done, or the error is not retryable. timeout
// bounds each attempt.
func (r *Failover) Call(ctx context.Context, timeout time.Duration,
	do func(ctx context.Context, conn *grpc.ClientConn) error) error {
	for {
		try, cancel := context.WithTimeout(ctx, timeout)
		conn, err := r.connect(try)
		if err == nil {
			err = do(try, conn)
		}
		cancel()
		if err == nil {
			r.succeeded()
			return nil
		}
		if err := r.failed(ctx, err); err != nil {
			return err
		}
	}
}
