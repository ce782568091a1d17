// Package dial connects to gRPC servers, with and without TLS. Its errors state the cause concisely.
package dial

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/tlserr"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// Error reports an unreachable endpoint.
type Error struct {
	Endpoint string
	Err      error
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Endpoint, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// ErrNoGRPC is the cause of an Error if the endpoint accepts connections, but does not speak gRPC.
var ErrNoGRPC = errors.New("the server does not speak gRPC")

// TLSError is the cause of an Error if client and server do not agree on TLS.
type TLSError struct{ Err error }

func (e *TLSError) Error() string { return e.Err.Error() }
func (e *TLSError) Unwrap() error { return e.Err }

// Dialer connects to endpoints in their canonical form: see endpoint.Normalize.
type Dialer struct {
	// Timeout bounds one attempt.
	Timeout time.Duration
	// TLS returns the TLS configuration for a host. By default the server needs a certificate that the operating system
	// trusts.
	TLS func(host string) *tls.Config
	// Env has the network.
	Env platform.Env
}

// Endpoint connects to one endpoint. It returns only when the connection is established. So if a call on it fails, the
// server may have received the call. The error is an *Error.
func (d Dialer) Endpoint(ctx context.Context, target string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	timeout := d.Timeout
	if deadline, ok := ctx.Deadline(); ok { // so that the error has the actual wait time
		timeout = min(timeout, time.Until(deadline).Round(time.Millisecond))
	}
	caller := ctx
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	at := endpoint.Of(target)
	var failure atomic.Pointer[error] // set by gRPC's goroutines
	conn, err := grpc.NewClient("passthrough:///"+at.Authority(), append([]grpc.DialOption{
		grpc.WithTransportCredentials(handshakeDone{insecure.NewCredentials(), at.Secure}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(1<<31 - 1)),
		grpc.WithContextDialer(func(ctx context.Context, _ string) (net.Conn, error) {
			c, err := d.connect(ctx, d.Env.Dial, at)
			if err != nil {
				failure.Store(&err)
				return nil, err
			}
			return &diagnosingConn{Conn: c, secure: at.Secure, failure: &failure}, nil
		}),
	}, options...)...)
	if err != nil {
		return nil, &Error{target, err}
	}
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure {
			conn.Close()
			return nil, &Error{target, withoutAddress(failure.Load())}
		}
		if !conn.WaitForStateChange(ctx, state) {
			conn.Close()
			if errors.Is(caller.Err(), context.Canceled) { // not the endpoint's fault
				return nil, &Error{target, caller.Err()}
			}
			return nil, &Error{target, errors.New("no connection within " + timeout.String())}
		}
	}
	return conn, nil
}

// handshakeDone is the credentials for a connection that has finished its TLS handshake, or uses no TLS. With its own
// handshake, gRPC would not report why a server rejects a certificate.
type handshakeDone struct {
	credentials.TransportCredentials
	secure bool
}

// Info makes gRPC send the scheme https in calls over TLS. Some servers use that to decide whether to look for
// certificates.
func (c handshakeDone) Info() credentials.ProtocolInfo {
	info := c.TransportCredentials.Info()
	if c.secure {
		info.SecurityProtocol = "tls"
	}
	return info
}

// Clone implements credentials.TransportCredentials.
func (c handshakeDone) Clone() credentials.TransportCredentials { return c }

// connect connects to an endpoint, and performs the TLS handshake if the endpoint uses TLS.
func (d Dialer) connect(ctx context.Context, dial endpoint.DialFunc, at endpoint.Endpoint) (net.Conn, error) {
	c, err := dial(ctx, at.Network, at.Address)
	if err != nil || !at.Secure {
		return c, err
	}
	config := &tls.Config{ServerName: at.ServerName()}
	if d.TLS != nil {
		config = d.TLS(at.ServerName()).Clone()
	}
	config.NextProtos = []string{"h2"}
	secure := tls.Client(c, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		c.Close()
		return nil, &TLSError{explain(err)}
	}
	return secure, nil
}

// explain rewrites a handshake error whose text is unclear.
func explain(err error) error {
	if r := (tls.RecordHeaderError{}); errors.As(err, &r) {
		return errors.New("the server does not use TLS: use http://")
	}
	switch alert := tlserr.AlertOf(err); {
	case alert == tlserr.CertificateRequired:
		return errors.New("the server requires a client certificate")
	case alert != "":
		return fmt.Errorf("the server rejected the client certificate: tls: %s", alert)
	}
	return err
}

// diagnosingConn is a connection that records why the server's first response was not gRPC.
type diagnosingConn struct {
	net.Conn
	secure   bool
	received atomic.Bool
	failure  *atomic.Pointer[error]
}

func (c *diagnosingConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.received.Swap(true) {
		return n, err
	}
	var cause error
	switch {
	case c.secure && err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, net.ErrClosed):
		// In TLS 1.3 a client learns only after its handshake that its certificate is rejected.
		cause = &TLSError{explain(err)}
	case !c.secure && bytes.HasPrefix(b[:n], []byte("HTTP/1.")) && bytes.Contains(b[:n], []byte("https://")):
		cause = &TLSError{errors.New("the server requires TLS: use https://")}
	case !c.secure && n == 0 && errors.Is(err, io.EOF):
		cause = fmt.Errorf("%w; if it requires TLS, use https://", ErrNoGRPC)
	default:
		return n, err
	}
	c.failure.Store(&cause)
	return n, err
}

// Write ignores errors until the first read. Otherwise gRPC would give up without reading why the server closed the
// connection.
func (c *diagnosingConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil && !c.received.Load() {
		return len(b), nil
	}
	return n, err
}

// withoutAddress removes the address from the error, because Error already has it.
func withoutAddress(err *error) error {
	if err == nil {
		return ErrNoGRPC
	}
	if secure := (*TLSError)(nil); errors.As(*err, &secure) {
		return secure
	}
	var op *net.OpError
	if errors.As(*err, &op) && op.Err != nil {
		var call *os.SyscallError
		if errors.As(op.Err, &call) {
			return call.Err
		}
		return op.Err
	}
	return *err
}
