package hashicorp

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/balsa-raft/balsa"
)

// network is a balsa.Network on one listener that outlives the nodes. A bootstrap or a removal reopens the node, but a
// StreamLayer cannot be reopened, and a port that was picked for port 0 could be lost.
type network struct {
	stream   raft.StreamLayer // nil for TCP
	listener net.Listener
	address  string // for peers
	accepted chan net.Conn
	serving  atomic.Pointer[nodeListener] // the last one on which a node has called Accept
}

const (
	dialTimeout = 10 * time.Second
	acceptPause = 20 * time.Millisecond
)

func (o Options) listen() (*network, error) {
	n := &network{stream: o.Stream, listener: o.Stream, accepted: make(chan net.Conn)}
	if o.Stream != nil {
		n.address = n.withPort(cmp.Or(o.Advertise, n.addr().String()))
		return n, nil
	}
	if o.Bind == "" {
		return nil, errors.New("balsa: Options.Bind is empty: set it, or set Options.Stream")
	}
	var err error
	if n.listener, err = net.Listen("tcp", o.Bind); err != nil {
		return nil, fmt.Errorf("balsa: %w", err)
	}
	n.address = n.withPort(cmp.Or(o.Advertise, o.Bind))
	if err := balsa.CheckAddress(n.address); err != nil {
		n.listener.Close()
		return nil, fmt.Errorf("balsa: set Options.Advertise: %w", err)
	}
	return n, nil
}

func (n *network) addr() net.Addr { return n.listener.Addr() }

// withPort replaces port 0 by the listener's port.
func (n *network) withPort(address string) string {
	if host, port, _ := net.SplitHostPort(address); port == "0" {
		_, port, _ = net.SplitHostPort(n.addr().String())
		return net.JoinHostPort(host, port)
	}
	return address
}

// accept passes connections to the current node until ctx ends.
func (n *network) accept(ctx context.Context) {
	for ctx.Err() == nil {
		conn, err := n.listener.Accept()
		if err != nil { // a StreamLayer may fail for one connection, as in a TLS handshake
			sleep(ctx, acceptPause)
			continue
		}
		// Without a running node the connection is closed, as a port would be. Otherwise servers that bootstrap at the
		// same time would wait for each other's responses until they time out.
		l := n.serving.Load()
		if l == nil {
			conn.Close()
			continue
		}
		select {
		case n.accepted <- conn:
		case <-l.closed:
			conn.Close()
		}
	}
}

func (n *network) Listen(context.Context, string, string) (net.Listener, error) {
	ctx, cancel := context.WithCancel(context.Background())
	return &nodeListener{n, ctx.Done(), cancel}, nil
}

func (n *network) DialContext(ctx context.Context, kind, address string) (net.Conn, error) {
	if n.stream == nil {
		return new(net.Dialer).DialContext(ctx, kind, address)
	}
	timeout := dialTimeout
	if deadline, ok := ctx.Deadline(); ok {
		timeout = max(time.Until(deadline), time.Millisecond)
	}
	var conn net.Conn
	dialed := make(chan error)
	go func() { // Dial cannot be canceled, and would delay Shutdown
		var err error
		conn, err = n.stream.Dial(raft.ServerAddress(address), timeout)
		select {
		case dialed <- err:
		case <-ctx.Done():
			if err == nil {
				conn.Close()
			}
		}
	}()
	select {
	case err := <-dialed:
		return conn, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// nodeListener is one node's use of the shared listener.
type nodeListener struct {
	network *network
	closed  <-chan struct{}
	cancel  context.CancelFunc
}

func (l *nodeListener) Accept() (net.Conn, error) {
	l.network.serving.Store(l)
	select {
	case conn := <-l.network.accepted:
		return conn, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *nodeListener) Addr() net.Addr { return l.network.addr() }

func (l *nodeListener) Close() error {
	l.cancel()
	return nil
}
