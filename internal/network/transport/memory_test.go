package transport

import (
	"bytes"
	"context"
	"errors"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/transport/memnet"
)

// memory is a network for tests in a synctest bubble. Time is simulated, so waiting is free and exact, and a goroutine
// that outlives the test fails it.
type memory struct {
	mu        sync.Mutex
	listeners map[string]*memoryListener
	dialed    []wire.Class // the class of each hello, in order
	tried     map[string]bool
	bulkRate  int   // bytes per second on bulk connections; 0 is no limit
	mainRate  int   // the same for main connections
	bulkDown  error // if set, bulk connections fail with it at their hello
}

// inMemory runs test in a bubble.
func inMemory(t *testing.T, test func(t *testing.T, n *memory)) {
	synctest.Test(t, func(t *testing.T) {
		test(t, &memory{listeners: map[string]*memoryListener{}, tried: map[string]bool{}})
	})
}

// start1 starts member id, which listens at address and knows the peers.
func (n *memory) start1(t *testing.T, id raft.NodeID, address string, peers map[raft.NodeID]string) *member {
	t.Helper()
	set := func(c *Config) { c.Listen, c.Peers = address, peers }
	m, err := tryStart(t, id, set, network{listen: n.listen, dial: n.dial})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

// start2 starts members 1 and 2, and waits until they are connected. The first has had no failed attempt.
func (n *memory) start2(t *testing.T) (one, two *member) {
	t.Helper()
	two = n.start1(t, 2, "n2", map[raft.NodeID]string{1: "n1"})
	one = n.start1(t, 1, "n1", map[raft.NodeID]string{2: "n2"})
	one.waitConnected(t, 2)
	two.waitConnected(t, 1)
	return one, two
}

// dialAs connects to m as a peer would, up to the hello.
func (n *memory) dialAs(t *testing.T, m *member, h wire.Hello) fake {
	t.Helper()
	conn, err := n.dial(t.Context(), m.Addr())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	f := fake{t, conn}
	f.write(wire.AppendHello(nil, h))
	return f
}

func (n *memory) newFakePeer(t *testing.T, address string) fakePeer {
	l, _ := n.listen(address) // it never fails
	return fakePeer{t, l}
}

func (n *memory) bulkDialed() int { return n.count(wire.Bulk) }
func (n *memory) mainDialed() int { return n.count(wire.Main) }

func (n *memory) count(class wire.Class) (count int) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, c := range n.dialed {
		if c == class {
			count++
		}
	}
	return count
}

func (n *memory) listen(address string) (net.Listener, error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	l := &memoryListener{n: n, address: address, accepted: make(chan net.Conn), closed: make(chan struct{})}
	n.listeners[address] = l
	return l, nil
}

func (n *memory) dial(ctx context.Context, address string) (net.Conn, error) {
	n.mu.Lock()
	l := n.listeners[address]
	n.tried[address] = true
	n.mu.Unlock()
	if l == nil {
		return nil, errors.New("connection refused")
	}
	here, there := net.Pipe()
	select {
	case l.accepted <- there:
		return &memoryConn{Conn: here, n: n, closed: make(chan struct{})}, nil
	case <-l.closed:
		return nil, errors.New("connection refused")
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

type memoryListener struct {
	n        *memory
	address  string
	accepted chan net.Conn
	closed   chan struct{}
}

func (l *memoryListener) Accept() (net.Conn, error) {
	select {
	case c := <-l.accepted:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

func (l *memoryListener) Close() error {
	l.n.mu.Lock()
	defer l.n.mu.Unlock()
	if l.n.listeners[l.address] == l {
		delete(l.n.listeners, l.address)
	}
	close(l.closed)
	return nil
}

func (l *memoryListener) Addr() net.Addr  { return l }
func (l *memoryListener) Network() string { return "memory" }
func (l *memoryListener) String() string  { return l.address }

// memoryConn is the dialer's end.
type memoryConn struct {
	net.Conn
	n         *memory
	helloSent bool
	class     wire.Class
	once      sync.Once
	closed    chan struct{}
}

func (c *memoryConn) Close() error {
	c.once.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

func (c *memoryConn) Write(b []byte) (written int, err error) {
	rate, err := c.limits(b)
	if err != nil {
		return 0, err
	}
	if rate == 0 {
		return c.Conn.Write(b)
	}
	for piece := range slices.Chunk(b, 4<<10) {
		select {
		case <-time.After(time.Duration(len(piece)) * time.Second / time.Duration(rate)):
		case <-c.closed:
			return written, net.ErrClosed
		}
		n, err := c.Conn.Write(piece)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// limits returns how fast b may be written.
func (c *memoryConn) limits(b []byte) (rate int, err error) {
	c.n.mu.Lock()
	defer c.n.mu.Unlock()
	if !c.helloSent {
		h, err := wire.ReadHello(bytes.NewReader(b))
		if err != nil {
			return 0, err
		}
		c.helloSent, c.class = true, h.Class
		c.n.dialed = append(c.n.dialed, c.class)
		if c.class == wire.Bulk {
			return 0, c.n.bulkDown
		}
		return 0, nil
	}
	if c.class == wire.Bulk {
		return c.n.bulkRate, nil
	}
	return c.n.mainRate, nil
}

// onMemnet runs test in a bubble. Unlike memory's, its connections have buffers and can be half-closed.
func onMemnet(t *testing.T, test func(t *testing.T, h *memnet.Host)) {
	synctest.Test(t, func(t *testing.T) { test(t, memnet.New().Host("127.0.0.1")) })
}

func startOn(t *testing.T, h *memnet.Host, change func(*Config)) *member {
	m, err := tryStart(t, 1, change, adaptNetwork(h))
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func dialOn(t *testing.T, h *memnet.Host, m *member) fake {
	conn, err := h.DialContext(t.Context(), "tcp", m.Addr())
	if err != nil {
		t.Fatal(err)
	}
	conn.SetDeadline(time.Now().Add(waitTimeout))
	return fake{t, conn}
}

func fakePeerOn(t *testing.T, h *memnet.Host) fakePeer {
	l, err := h.Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	return fakePeer{t, l}
}
