package transport

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/rawsock"
)

// Network is how members reach each other. A net.ListenConfig and a net.Dialer together implement it:
//
//	&struct {
//		net.ListenConfig
//		net.Dialer
//	}{}
//
// The network argument is always "tcp". Connections must behave like TCP streams: they honor deadlines, including those
// changed during a blocked call, and Close unblocks all calls. If they implement CloseWrite, as *net.TCPConn does, they
// can be shut down without losing the last bytes written.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// network holds the functions with which the transport listens and dials.
type network struct {
	listen func(address string) (net.Listener, error)
	dial   func(ctx context.Context, address string) (net.Conn, error)
	// handshake, if set, wraps an accepted connection, as TLS does. It may block until the connection's deadline, so it
	// is never called from the accept loop. It returns a connection even with an error.
	handshake func(net.Conn) (net.Conn, error)
}

// network returns c.Network, or TCP if there is none.
func (c Config) network() network {
	if c.Network == nil {
		return tcp()
	}
	return adaptNetwork(c.Network)
}

// tcp returns the default network. It relies on package net's defaults: TCP_NODELAY and keepalive probes. An address of
// the form unix://PATH selects a Unix socket.
func tcp() network {
	return network{
		listen: func(address string) (net.Listener, error) {
			l, err := endpoint.FreeOnClose(ListenAt(SplitAddress(address)))
			if err == nil && IsSocket(address) {
				l = socketListener{l, address}
			}
			return l, err
		},
		dial: func(ctx context.Context, address string) (net.Conn, error) {
			kind, rest := SplitAddress(address)
			conn, err := endpoint.Dial(ctx, kind, rest)
			if err != nil {
				return nil, err
			}
			return withNoWait(rawsock.Wrap(conn)), nil
		},
	}
}

// socketListener reports its Unix socket address in the form that peers dial.
type socketListener struct {
	net.Listener
	address string
}

func (l socketListener) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: l.address} }

// adaptNetwork adapts n to the transport's network type.
func adaptNetwork(n Network) network {
	return network{
		listen: func(address string) (net.Listener, error) { return n.Listen(context.Background(), "tcp", address) },
		dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := n.DialContext(ctx, "tcp", address)
			// Any other type may have a Write of its own, which a direct write to its socket would bypass.
			if _, isTCP := conn.(*net.TCPConn); isTCP && err == nil {
				return withNoWait(rawsock.Wrap(conn)), nil
			}
			return conn, err
		},
	}
}

// halfCloser is a connection whose write side can be shut down alone. A wrapper of a dialed connection must implement
// it, or the last packets to a peer can be lost.
type halfCloser interface {
	CloseWrite() error
}

var (
	_ halfCloser = (*net.TCPConn)(nil)
	_ halfCloser = (*net.UnixConn)(nil)
	_ halfCloser = (*secureConn)(nil)
)

// halfClose shuts down only the write side of conn. A full close with an unread keepalive would make TCP discard the
// data that the peer has not read yet. It returns false if conn cannot be half-closed.
func halfClose(conn net.Conn) bool {
	c, ok := conn.(halfCloser)
	return ok && c.CloseWrite() == nil
}

func isTimeout(err error) bool {
	ne := net.Error(nil)
	return errors.As(err, &ne) && ne.Timeout()
}

// isClosedByPeer reports whether err means that the other side has closed the connection.
func isClosedByPeer(err error) bool {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return true
	}
	op, ok := errors.AsType[*net.OpError](err)
	if !ok {
		return false
	}
	if op.Timeout() || errors.Is(err, net.ErrClosed) { // this side gave up
		return false
	}
	return op.Op == "read" || op.Op == "write"
}

// unwrapOpError strips the net.OpError from err, so that the same cause always has the same text. The wrapper adds only
// addresses, which the caller logs anyway, and ports that differ between attempts.
func unwrapOpError(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err
	}
	return err
}
