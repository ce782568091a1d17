package process

import (
	"context"
	"errors"
	"net"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// prebound is a Network whose listeners were opened ahead of the transport.
type prebound struct {
	transport.Network
	listeners map[string]net.Listener // by address; those that the transport has not taken
}

// bind fails if the member cannot listen for peers. The transport would find that out only after the start has
// changed the data directory, and perhaps restored the state machine.
//
// The listeners of Config.Network are kept for the transport, because such a network may hand out a listener only once.
// Sockets are closed again: peers then get an error instead of a timeout while the state machine is restored.
func bind(c transport.Config) (*prebound, error) {
	b := &prebound{Network: c.Network, listeners: map[string]net.Listener{}}
	var sockets []net.Listener
	defer func() {
		for _, l := range sockets {
			l.Close()
		}
	}()
	for _, address := range append([]string{c.Listen}, c.ListenAlso...) {
		var l net.Listener
		var err error
		if c.Network == nil {
			if l, err = endpoint.FreeOnClose(transport.ListenAt(transport.SplitAddress(address))); err == nil {
				sockets = append(sockets, l)
			}
		} else if l, err = c.Network.Listen(context.Background(), "tcp", address); err == nil {
			b.listeners[address] = l
		}
		if op := (*net.OpError)(nil); errors.As(err, &op) {
			err = op.Err // the wrapper repeats the address
		}
		if err != nil {
			b.close()
			return b, errprefix.Errorf("transport: cannot listen on %s for peers: %w", address, err)
		}
	}
	return b, nil
}

// Listen implements Network.
func (b *prebound) Listen(ctx context.Context, network, address string) (net.Listener, error) {
	l, ok := b.listeners[address]
	if !ok {
		return b.Network.Listen(ctx, network, address)
	}
	delete(b.listeners, address)
	return l, nil
}

// close closes the listeners that the transport has not taken.
func (b *prebound) close() {
	for _, l := range b.listeners {
		l.Close()
	}
	clear(b.listeners)
}
