// Package dial connects to servers that speak gRPC, with and without TLS. If it cannot, it says why in few words.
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
	"strings"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
)

// Error is an endpoint that could not be reached.
type Error struct {
	Endpoint string
	Err      error
}

func (e *Error) Error() string { return fmt.Sprintf("%s: %v", e.Endpoint, e.Err) }
func (e *Error) Unwrap() error { return e.Err }

// ErrNoGRPC is the cause of an Error if something listens there that does not speak gRPC.
var ErrNoGRPC = errors.New("the server does not speak gRPC")

// TLSError is the cause of an Error if client and server do not agree on TLS.
type TLSError struct{ Err error }

func (e *TLSError) Error() string { return e.Err.Error() }
func (e *TLSError) Unwrap() error { return e.Err }

// Dialer connects to endpoints in their canonical form: see endpoint.Normalize.
type Dialer struct {
	// Timeout bounds one attempt.
	Timeout time.Duration
	// TLS returns the configuration with which to speak TLS to a host. By default the server needs a certificate that
	// the operating system trusts.
	TLS func(host string) *tls.Config
}

// Endpoint connects to one endpoint. It returns only when the connection is established. So if a call on it fails, the
// server may have received the call. The error is an *Error.
func (d Dialer) Endpoint(ctx context.Context, target string, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	timeout := d.Timeout
	if end, ok := ctx.Deadline(); ok { // so that the error names the time that was really waited
		timeout = min(timeout, time.Until(end).Round(time.Millisecond))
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
			c, err := d.connect(ctx, endpoint.Dialer(caller), at)
			if err != nil {
				failure.Store(&err)
				return nil, err
			}
			return &listened{Conn: c, secure: at.Secure, failure: &failure}, nil
		}),
	}, options...)...)
	if err != nil {
		return nil, &Error{target, err}
	}
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if state == connectivity.TransientFailure {
			conn.Close()
			return nil, &Error{target, short(failure.Load())}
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

// handshakeDone is the credentials for a connection that has finished its TLS handshake, or uses no TLS. gRPC would not
// say why a server rejects a certificate.
type handshakeDone struct {
	credentials.TransportCredentials
	secure bool
}

// Info lets gRPC write https into the headers of calls over TLS. Some servers look there for whether there are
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

// connect connects to an endpoint, and makes the handshake of TLS if it is spoken there.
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

// explain says what an error of a handshake means where its text does not.
func explain(err error) error {
	if r := (tls.RecordHeaderError{}); errors.As(err, &r) {
		return errors.New("the server does not use TLS: use http://")
	}
	switch text := err.Error(); {
	case strings.HasSuffix(text, "tls: certificate required"):
		return errors.New("the server requires a client certificate")
	case strings.HasPrefix(text, "remote error: "):
		return fmt.Errorf("the server rejected the client certificate: %s",
			strings.TrimPrefix(text, "remote error: "))
	}
	return err
}

// listened is a connection that remembers what the server said instead of speaking gRPC.
type listened struct {
	net.Conn
	secure  bool
	heard   atomic.Bool
	failure *atomic.Pointer[error]
}

func (c *listened) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if c.heard.Swap(true) {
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

// Write hides that a server has hung up before it was heard. gRPC would give up, and not read why.
func (c *listened) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	if err != nil && !c.heard.Load() {
		return len(b), nil
	}
	return n, err
}

// short removes the address from the error, because Error has it already.
func short(err *error) error {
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
