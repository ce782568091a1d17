package server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"sync"
	"time"
)

// preface is the beginning of an HTTP/2 connection (RFC 9113, section 3.4). gRPC always speaks HTTP/2. No HTTP/1
// request begins like this, because PRI is no method that a server knows.
const preface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n"

const (
	// sniffTimeout is how long a connection may take to send its first bytes.
	sniffTimeout = 10 * time.Second
	// acceptedMax bounds the connections that wait for their server to accept them.
	acceptedMax = 64
)

// sniffer splits the connections of one listener into those for the gRPC server and those for net/http.
type sniffer struct {
	door       door
	strangers  *strangers
	grpc, http *lane

	closed context.Context // done once Close has begun
	cancel context.CancelFunc
	wait   sync.WaitGroup
	mu     sync.Mutex // orders take and Close
}

func newSniffer(d door, strangers *strangers) *sniffer {
	s := &sniffer{door: d, strangers: strangers, grpc: newLane(d.Addr()), http: newLane(d.Addr())}
	s.closed, s.cancel = context.WithCancel(context.Background())
	return s
}

// serve accepts connections until Close, or until the listener fails for good.
func (s *sniffer) serve() error {
	pause := 5 * time.Millisecond
	for {
		c, err := s.door.Accept()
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
		s.take(c)
	}
}

func temporary(err error) bool {
	var t interface{ Temporary() bool }
	return errors.As(err, &t) && t.Temporary()
}

// take finds out what a connection speaks, without holding up the next connection.
func (s *sniffer) take(c net.Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed.Err() != nil { // Close would not wait for a goroutine that starts now
		c.Close()
		return
	}
	s.start(func() { s.sort(c) })
}

func (s *sniffer) sort(c net.Conn) {
	// Without this, Close would wait for clients that send nothing.
	unhook := context.AfterFunc(s.closed, func() { c.SetDeadline(time.Now()) })
	c.SetDeadline(time.Now().Add(sniffTimeout))
	greeted, err := s.door.greet(c)
	if err != nil {
		s.strangers.refused(c.RemoteAddr().String(), err)
		unhook()
		c.Close()
		return
	}
	seen, isHTTP2, err := sniff(greeted)
	if !unhook() || err != nil {
		c.Close()
		return
	}
	c.SetDeadline(time.Time{})
	told := &sniffedConn{begunConn: begunConn{greeted, seen}}
	mayBeHTTP := false
	if secure, ok := greeted.(*tls.Conn); ok {
		state := secure.ConnectionState()
		told.tls = &state
		mayBeHTTP = state.NegotiatedProtocol == "h2" && secure.NetConn().(*handshakeConn).offersHTTP
	}
	to, bytes := s.http, int64(httpConnBytes)
	switch {
	case isHTTP2 && mayBeHTTP:
		told.relay, bytes = newGRPCRelay(told, s.grpc), http2ConnBytes
	case isHTTP2:
		to, bytes = s.grpc, grpcConnBytes
	default:
		told.headers.conn = clientConnAt(c.RemoteAddr())
	}
	clientConnAt(c.RemoteAddr()).charge(bytes)
	to.give(told)
}

// start runs f for the sniffer; Close waits for it.
func (s *sniffer) start(f func()) {
	s.wait.Add(1)
	go func() {
		defer s.wait.Done()
		f()
	}()
}

// sniff reads until the bytes are a preface, or cannot become one. It returns what it has read.
func sniff(r io.Reader) (seen []byte, isHTTP2 bool, err error) {
	buf := make([]byte, len(preface))
	for n := 0; n < len(preface); {
		k, err := r.Read(buf[n:])
		n += k
		if string(buf[:n]) != preface[:n] {
			return buf[:n], false, nil
		}
		if err != nil && n < len(preface) {
			return nil, false, err
		}
	}
	return buf, true, nil
}

// Close closes the listener, and every connection that no server has accepted. It may be called again.
func (s *sniffer) Close() error {
	s.mu.Lock()
	s.cancel()
	s.mu.Unlock()
	err := s.door.Close()
	s.grpc.Close()
	s.http.Close()
	s.wait.Wait()
	return err
}

// lane is the net.Listener of one of the two protocols.
type lane struct {
	addr  net.Addr
	conns chan net.Conn

	closed chan struct{}
	once   sync.Once
}

func newLane(addr net.Addr) *lane {
	return &lane{addr: addr, conns: make(chan net.Conn, acceptedMax), closed: make(chan struct{})}
}

// give hands the connection to the lane's server, or closes it if that has stopped.
func (l *lane) give(c net.Conn) {
	select {
	case l.conns <- c:
	case <-l.closed:
		c.Close()
		return
	}
	select {
	case <-l.closed:
		l.drain() // Close may have drained before c was there
	default:
	}
}

// Accept returns the next connection that speaks the lane's protocol.
func (l *lane) Accept() (net.Conn, error) {
	select {
	case c := <-l.conns:
		return c, nil
	case <-l.closed:
		return nil, net.ErrClosed
	}
}

// Close ends Accept. The sniffer closes the listener below.
func (l *lane) Close() error {
	l.once.Do(func() { close(l.closed) })
	l.drain()
	return nil
}

// Addr is the address of the listener below.
func (l *lane) Addr() net.Addr { return l.addr }

func (l *lane) drain() {
	for {
		select {
		case c := <-l.conns:
			c.Close()
		default:
			return
		}
	}
}

// begunConn is a connection of which something was read already. It returns those bytes again.
type begunConn struct {
	net.Conn
	seen []byte // owned by Read, which only one goroutine calls at a time
}

func (c *begunConn) Read(b []byte) (int, error) {
	if len(c.seen) == 0 {
		return c.Conn.Read(b)
	}
	n := copy(b, c.seen)
	c.seen = c.seen[n:]
	return n, nil
}

// CloseWrite ends what the client reads. net/http calls it before it closes a connection whose client still sends.
func (c *begunConn) CloseWrite() error { return closeWrite(c.Conn) }

// sniffedConn is a connection that a sniffer has given to a server.
type sniffedConn struct {
	begunConn
	tls     *tls.ConnectionState // nil without TLS
	relay   *grpcRelay           // nil unless net/http serves HTTP/2 here
	headers headerMeter
}

func (c *sniffedConn) Read(b []byte) (int, error) {
	n, err := c.begunConn.Read(b)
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
