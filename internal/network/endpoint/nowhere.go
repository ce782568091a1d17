package endpoint

import (
	"context"
	"errors"
	"net"
	"sync"
)

// Nowhere is the listen address of a sole member that has no peer port. No socket can have this path.
const Nowhere = socketPrefix + "/dev/null"

// ListenNowhere returns a listener that has no socket, and accepts no connection.
func ListenNowhere() net.Listener { return &nowhere{closed: make(chan struct{})} }

type nowhere struct {
	once   sync.Once
	closed chan struct{}
}

func (l *nowhere) Accept() (net.Conn, error) {
	<-l.closed
	return nil, net.ErrClosed
}

func (l *nowhere) Close() error {
	l.once.Do(func() { close(l.closed) })
	return nil
}

func (*nowhere) Addr() net.Addr {
	network, path := Split(Nowhere)
	return &net.UnixAddr{Net: network, Name: path}
}

// NoNetwork is the transport.Network of a member that has no peer port, and contacts no peer.
type NoNetwork struct{}

func (NoNetwork) Listen(context.Context, string, string) (net.Listener, error) {
	return ListenNowhere(), nil
}

func (NoNetwork) DialContext(context.Context, string, string) (net.Conn, error) {
	return nil, errors.New("this member has no peer port")
}
