package transport

import (
	"context"
	"errors"
	"io"
	"net"

	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/rawsock"
)

// Network is how members reach each other. A net.ListenConfig and a net.Dialer together are one:
//
//	&struct {
//		net.ListenConfig
//		net.Dialer
//	}{}
//
// The argument network is always "tcp". Connections are streams as those of TCP are: they keep to their deadlines, also
// to those that are changed while a call waits, and Close ends all calls. Those that have a CloseWrite, as
// *net.TCPConn has, can end without a loss of what was written last.
type Network interface {
	Listen(ctx context.Context, network, address string) (net.Listener, error)
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// network is how the transport reaches the outside.
type network struct {
	listen func(address string) (net.Listener, error)
	dial   func(ctx context.Context, address string) (net.Conn, error)
	// handshake, if set, wraps an accepted connection, as TLS does. It may take as long as the
	// connection's deadline allows, so it is never called where others wait. It returns a connection with each error,
	// too.
	handshake func(net.Conn) (net.Conn, error)
}

// network returns c.Network, or TCP if there is none.
func (c Config) network() network {
	if c.Network == nil {
		return tcp()
	}
	return over(c.Network)
}

// tcp relies on the net package's defaults: no delay of small writes, and keep-alive probes. It takes unix://PATH for a
// Unix socket.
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
			conn, err := endpoint.Dialer(ctx)(ctx, kind, rest)
			if err != nil {
				return nil, err
			}
			return withNoWait(rawsock.Wrap(conn)), nil
		},
	}
}

// socketListener names its Unix socket as peers dial it.
type socketListener struct {
	net.Listener
	address string
}

func (l socketListener) Addr() net.Addr { return &net.UnixAddr{Net: "unix", Name: l.address} }

// over returns n as the transport uses it.
func over(n Network) network {
	return network{
		listen: func(address string) (net.Listener, error) { return n.Listen(context.Background(), "tcp", address) },
		dial: func(ctx context.Context, address string) (net.Conn, error) {
			return n.DialContext(ctx, "tcp", address)
		},
	}
}

// halfClose ends what is written to conn and leaves what is read. If both were closed at once, with a sign of life
// not yet read, TCP would throw away what the peer has not read. It reports false if conn cannot do so.
func halfClose(conn net.Conn) bool {
	c, ok := conn.(interface{ CloseWrite() error })
	return ok && c.CloseWrite() == nil
}

func isTimeout(err error) bool {
	ne := net.Error(nil)
	return errors.As(err, &ne) && ne.Timeout()
}

// isGone reports whether err says that the other side has ended the connection.
func isGone(err error) bool {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return true
	}
	op := (*net.OpError)(nil)
	return errors.As(err, &op) && (op.Op == "read" || op.Op == "write") && !op.Timeout() &&
		!errors.Is(err, net.ErrClosed)
}

// plain strips err of what net puts around it: addresses that the caller names anyway, and ports that differ from one
// attempt to the next, so that the same cause has the same text.
func plain(err error) error {
	if op := (*net.OpError)(nil); errors.As(err, &op) {
		return op.Err
	}
	return err
}
