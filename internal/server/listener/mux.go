package listener

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/server/listener/h2split"
)

// Preface is the start of an HTTP/2 connection (RFC 9113, section 3.4), and so of every gRPC connection. No HTTP/1
// request starts like this, because PRI is not an HTTP method.
const Preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

const (
	// HandshakeTimeout is how long a connection may take to send its first bytes.
	HandshakeTimeout = 10 * time.Second
	// acceptedMax bounds the connections that wait for their server to accept them.
	acceptedMax = 64
	// firstRequestWait is how long an HTTP/2 client has to show that it is not a gRPC client: see Listener.DropsGRPC.
	firstRequestWait = 100 * time.Millisecond
)

// Mux splits the connections of one listener into those for the gRPC server and those for net/http. Both kinds of
// requests work on any HTTP/2 connection: see grpcRelay and package h2split.
type Mux struct {
	Listener   Listener
	rejections *Rejections
	GRPC, HTTP *Queue
	StreamsMax uint32 // see h2split.Config
	isHTTPOnly bool

	closed context.Context // done once Close has been called
	cancel context.CancelFunc
	wait   sync.WaitGroup
	mu     sync.Mutex // orders dispatch and Close
}

func NewMux(d Listener, rejections *Rejections) *Mux {
	s := &Mux{Listener: d, rejections: rejections, GRPC: NewQueue(d.Addr()), HTTP: NewQueue(d.Addr())}
	s.closed, s.cancel = context.WithCancel(context.Background())
	return s
}

// Serve accepts connections until Close, or until the listener fails permanently.
func (s *Mux) Serve() error {
	pause := 5 * time.Millisecond
	for {
		c, err := s.Listener.Accept()
		if err != nil {
			if s.closed.Err() != nil {
				return nil
			}
			if !temporary(err) {
				return err
			}
			time.Sleep(pause) // out of file descriptors: the next Accept would fail at once
			pause = min(2*pause, time.Second)
			continue
		}
		pause = 5 * time.Millisecond
		s.dispatch(c)
	}
}

func temporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

// dispatch detects a connection's protocol in a goroutine, so that it does not block the accept loop.
func (s *Mux) dispatch(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed.Err() != nil { // Close would not wait for a goroutine that starts now
		c.Close()
		return
	}
	s.start(func() { s.route(c) })
}

func (s *Mux) route(c net.Conn) {
	// Without this, Close would wait for clients that send nothing. A deadline would be replaced by the next one.
	unhook := context.AfterFunc(s.closed, func() { c.Close() })
	c.SetDeadline(time.Now().Add(HandshakeTimeout))
	established, err := s.Listener.handshake(c)
	if err != nil {
		s.rejections.record(c.RemoteAddr().String(), err)
		unhook()
		c.Close()
		return
	}
	seen, isHTTP2, err := sniff(established)
	if isHTTP2 && s.Listener.DropsGRPC {
		seen, err = sniffHTTPClient(established)
	}
	if !unhook() || err != nil {
		c.Close()
		established.Close() // or its certificate would stay watched
		return
	}
	c.SetDeadline(time.Time{})
	s.push(established, seen, isHTTP2)
}

// push passes a connection to its server. seen has been read from it.
func (s *Mux) push(c net.Conn, seen []byte, isHTTP2 bool) {
	sniffed, counted := &sniffedConn{replayConn: replayConn{c, seen}}, clientConnAt(c.RemoteAddr())
	if secure, ok := c.(*tls.Conn); ok {
		sniffed.tls = new(secure.ConnectionState())
	}
	to, bytes := s.HTTP, int64(httpConnBytes)
	switch {
	case !isHTTP2:
		sniffed.headers.conn = counted
	case s.isHTTPOnly:
		sniffed.relay, bytes = newGRPCRelay(sniffed, nil), http2ConnBytes
	case prefersNetHTTP(c):
		sniffed.relay, bytes = newGRPCRelay(sniffed, s.GRPC), http2ConnBytes
	default:
		to, bytes = s.GRPC, GRPCConnBytes
		sniffed.Conn = h2split.New(c, h2split.Config{
			Serve:  func(r net.Conn) { s.HTTP.Push(&sniffedConn{replayConn: replayConn{Conn: r}, tls: sniffed.tls}) },
			Charge: counted.charge, RequestBytes: http2ConnBytes, StreamsMax: s.StreamsMax,
			AllowsPings: sniffed.tls != nil, // as in etcd, where net/http serves TLS
		})
	}
	counted.charge(bytes)
	to.Push(sniffed)
}

// prefersNetHTTP reports whether an HTTP/2 client has also offered http/1.1, which few gRPC clients do.
func prefersNetHTTP(c net.Conn) bool {
	secure, ok := c.(*tls.Conn)
	return ok && secure.ConnectionState().NegotiatedProtocol == "h2" && secure.NetConn().(*handshakeConn).offersHTTP
}

var errNoGRPC = errors.New("balsa: this port does not serve gRPC: use the --listen-client-urls of a running member")

// sniffHTTPClient returns all bytes read, or fails for a gRPC client. If that completed its handshake, it would send
// its calls here instead of to another member.
func sniffHTTPClient(c net.Conn) ([]byte, error) {
	c.SetDeadline(time.Now().Add(firstRequestWait))
	seen, isHTTP := h2split.SniffHTTPClient(c)
	if !isHTTP {
		return nil, errNoGRPC
	}
	return append([]byte(Preface), seen...), nil
}

// start runs f in a goroutine that Close waits for.
func (s *Mux) start(f func()) {
	s.wait.Add(1)
	go func() {
		defer s.wait.Done()
		f()
	}()
}

// sniff reads until the bytes match the HTTP/2 preface, or cannot match it. It returns the bytes read.
func sniff(r io.Reader) (seen []byte, isHTTP2 bool, err error) {
	buf := make([]byte, len(Preface))
	for n := 0; n < len(Preface); {
		k, err := r.Read(buf[n:])
		n += k
		if string(buf[:n]) != Preface[:n] {
			return buf[:n], false, nil
		}
		if err != nil && n < len(Preface) {
			return nil, false, err
		}
	}
	return buf, true, nil
}

// Close closes the listener, and every connection that no server has accepted. It is idempotent.
func (s *Mux) Close() error {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	err := s.Listener.Close()
	s.GRPC.Close()
	s.HTTP.Close()
	s.wait.Wait()
	return err
}

// Queue is the net.Listener of one of the two protocols.
type Queue struct {
	addr  net.Addr
	conns chan net.Conn

	Closed chan struct{}
	once   sync.Once
}

func NewQueue(addr net.Addr) *Queue {
	return &Queue{addr: addr, conns: make(chan net.Conn, acceptedMax), Closed: make(chan struct{})}
}

// Push passes the connection to the queue's server, or closes it if the server has stopped.
func (l *Queue) Push(c net.Conn) {
	select {
	case l.conns <- c:
	case <-l.Closed:
		c.Close()
		return
	}
	select {
	case <-l.Closed:
		l.drain() // Close may have drained the queue before c was added
	default:
	}
}

// Accept returns the next connection.
func (l *Queue) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.Closed:
		return nil, net.ErrClosed
	}
}

// Close unblocks Accept. The Mux closes the underlying listener.
func (l *Queue) Close() error {
	l.once.Do(func() { close(l.Closed) })
	l.drain()
	return nil
}

// Addr returns the address of the underlying listener.
func (l *Queue) Addr() net.Addr { return l.addr }

func (l *Queue) drain() {
	for {
		select {
		case c := <-l.conns:
			c.Close()
		default:
			return
		}
	}
}

// replayConn is a connection whose Read first replays the bytes that were already consumed.
type replayConn struct {
	net.Conn
	prefix []byte // owned by Read, which only one goroutine calls at a time
}

func (c *replayConn) Read(b []byte) (int, error) {
	if len(c.prefix) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.prefix)
	c.prefix = c.prefix[n:]
	return n, nil
}

// CloseWrite half-closes the connection. net/http calls it before it closes one whose client is still sending.
func (c *replayConn) CloseWrite() error { return closeWrite(c.Conn) }

// sniffedConn is a connection that a Mux has routed to a server.
type sniffedConn struct {
	replayConn
	tls     *tls.ConnectionState // nil without TLS
	relay   *grpcRelay           // nil unless net/http serves HTTP/2 here
	headers headerMeter
}

func (c *sniffedConn) Read(b []byte) (int, error) {
	n, err := c.replayConn.Read(b)
	c.headers.read(b[:n])
	return n, err
}

// Close closes the connection.
func (c *sniffedConn) Close() error {
	if c.relay != nil {
		c.relay.close()
	}
	return c.Conn.Close()
}
