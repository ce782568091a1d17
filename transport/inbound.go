package transport

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
	"github.com/balsa-raft/balsa/wire"
)

// inbound is a connection that a peer dialled.
type inbound struct {
	conn        net.Conn
	incarnation uint64        // of the dialler's data directory, as its hello gave it
	interval    time.Duration // of looking for signs of life

	// Of the goroutine that reads.
	deadlineSet, ponged time.Time
	silent              int // intervals without a sign of life
	received            *atomic.Uint64
	stamped             func(stamp.Stamp) // nil if the connection carries no stamps

	once   sync.Once
	closed chan struct{}
}

func newInbound(conn net.Conn, incarnation uint64, idle time.Duration, received *atomic.Uint64) *inbound {
	return &inbound{
		conn: conn, incarnation: incarnation, interval: idle / silentMax, received: received,
		closed: make(chan struct{}),
	}
}

func (in *inbound) close() {
	in.once.Do(func() {
		close(in.closed)
		in.conn.Close()
	})
}

// Read reads from the connection for the frame reader, and shows the other side that it did.
func (in *inbound) Read(b []byte) (int, error) {
	for {
		// Deadlines are not free, and reads are many: it is enough that one is nearly right.
		if now := time.Now(); now.Sub(in.deadlineSet) > in.interval/4 {
			in.deadlineSet = now
			in.conn.SetReadDeadline(now.Add(in.interval))
		}
		n, err := in.conn.Read(b)
		if n > 0 {
			in.silent = 0
			in.received.Add(uint64(n))
			return n, in.pong()
		}
		if !isTimeout(err) {
			return 0, err
		}
		if in.silent++; in.silent >= silentMax {
			return 0, errSilent
		}
		in.deadlineSet = time.Time{}
	}
}

// pong shows the dialler a sign of life, unless it did so a moment ago. It also keeps Linux from acknowledging
// every packet on its own, as it does where an application never responds.
func (in *inbound) pong() error {
	now := time.Now()
	if now.Sub(in.ponged) < pongInterval {
		return nil
	}
	return in.show(now, pongSign)
}

// What an acceptor writes. Diallers of 0.1.0 take either for a sign of life.
const (
	pongSign     = 0
	pongResponse = 1 // the immediate response to an empty frame
)

func (in *inbound) show(now time.Time, pong byte) error {
	in.ponged = now
	in.conn.SetWriteDeadline(now.Add(in.interval))
	_, err := in.conn.Write([]byte{pong})
	return err
}

// serve identifies the member that dialed accepted, and delivers its packets until the connection ends. A peer stream
// goes to the application instead.
func (t *Transport) serve(accepted *unidentifiedConn) {
	accepted.SetDeadline(time.Now().Add(t.config.HandshakeTimeout))
	conn, h, err := t.handshake(accepted)
	t.forget(accepted)
	if err == nil && h.Class == wire.Conversation {
		t.take(conn, h, accepted.group)
		return
	}
	defer conn.Close()
	if err != nil {
		t.turnedAway(conn, err)
		return
	}
	p, err := t.sender(h)
	if err != nil {
		return
	}
	defer t.left(p.id)
	l := &p.lanes[h.Class]
	in := newInbound(conn, h.Incarnation, t.config.IdleTimeout, &l.receivedBytes)
	defer in.close()
	if !l.accept(in) {
		return
	}
	defer l.leave(in)
	if err := t.letIn(conn, h); err != nil { // again: a Recheck may have come before it could find in
		t.turnedAway(conn, err)
		return
	}
	if err := t.accepted(conn); err != nil {
		return // the dialler tries again, and knows why
	}
	if err = p.acceptStamps(in, h); err == nil {
		err = l.receive(in)
	}
	if errors.Is(err, wire.ErrMalformed) {
		l.malformed.Add(1)
	}
	if errors.Is(err, wire.ErrMalformed) && t.ctx.Err() == nil {
		t.log.Warn("closed connection from a peer that sent invalid data",
			"member-id", p.id.Hex(), "from", hostOf(conn), "cause", err)
	}
}

func hostOf(conn net.Conn) string {
	address := conn.RemoteAddr().String()
	if host, _, err := net.SplitHostPort(address); err == nil {
		return host
	}
	return address
}

// errSaidNothing is the end of a connection on which nothing came. Those who look whether the port is open, as load
// balancers do, make such connections all the time.
var errSaidNothing = errors.New("it connected but sent no handshake")

// turnedAway counts and logs that conn was not let in.
func (t *Transport) turnedAway(conn net.Conn, why error) {
	if errors.Is(why, net.ErrClosed) || errors.Is(why, errQueryServed) || errors.Is(why, errSaidNothing) {
		return // closed locally (evicted, or shutting down) and already reported; or the dialer was done
	}
	t.refused.Add(1)
	if why != errEtcd {
		t.rejectLog.Warn("rejected connection on peer endpoint", "from", hostOf(conn), "cause", why)
	}
}

// handshake returns the connection to use and the dialer's hello, if it is admitted.
func (t *Transport) handshake(accepted *unidentifiedConn) (conn net.Conn, h wire.Hello, err error) {
	if conn = accepted.Conn; t.net.handshake != nil {
		conn, err = t.net.handshake(accepted)
	}
	if err == errClear {
		if _, failure := wire.ReadHello(conn); failure == nil {
			t.reject(conn, wire.WrongVersion, errTLS)
		}
	}
	if err == nil {
		h, err = t.welcome(conn, accepted)
	}
	return conn, h, err
}

// welcome reads the dialer's hello. If the hello is rejected, it notifies the dialer and returns an error.
func (t *Transport) welcome(conn net.Conn, accepted *unidentifiedConn) (wire.Hello, error) {
	var head bytes.Buffer
	h, err := wire.ReadHello(io.TeeReader(conn, &head))
	accepted.spoke.Store(head.Len() > 0)
	switch {
	case err != nil && bytes.HasPrefix(head.Bytes(), []byte{tlsHandshakeByte}):
		return h, errTLS
	case err != nil && isHTTP(head.Bytes()):
		return h, t.serveHTTP(conn, head.Bytes())
	case head.Len() == 0 && isGone(err) && !isSecure(conn):
		return h, errSaidNothing
	}
	if err == nil && h.Question() && h.Address == wire.AboutConversations {
		h, accepted.group, err = t.agree(conn)
	}
	if errors.Is(err, wire.ErrVersion) {
		t.reject(conn, wire.WrongVersion, err)
	}
	if err != nil {
		return h, plain(err)
	}
	if h.Question() {
		return h, t.serveQuery(conn, h)
	}
	if err := t.letIn(conn, h); err != nil {
		return h, err
	}
	if err := t.vetCaller(h); err != nil {
		t.reject(conn, wire.UnknownSender, err)
		return h, fmt.Errorf("member %x: %w", h.From, err)
	}
	return h, nil
}

// letIn returns nil if the sender of h may come in. Otherwise it says so to the dialler.
func (t *Transport) letIn(conn net.Conn, h wire.Hello) error {
	verdict, err := t.bind(conn, h)
	if err == nil {
		verdict, err = t.judge(h)
	}
	if err == nil {
		//mutant:skip peer-certificate-not-verified
		if err = t.verify(conn, h.From); err != nil {
			verdict = wire.UnknownSender
		}
	}
	if err != nil {
		t.reject(conn, verdict, err)
		return fmt.Errorf("member %x of cluster %x: %v: %w", h.From, h.ClusterID, verdict, err)
	}
	return nil
}

// reject sends the dialer the verdict and the reason. A write error cannot be reported to anyone.
func (t *Transport) reject(conn net.Conn, v wire.Verdict, why error) {
	conn.Write(wire.AppendAnswer(nil, wire.Answer{Verdict: v, Reason: why.Error()}))
}

// accepted notifies the dialer that it may send.
func (t *Transport) accepted(conn net.Conn) error {
	a := wire.Answer{
		Verdict: wire.Accepted, Incarnation: t.config.Incarnation, Boot: t.boot,
		FrameBytesMax: uint32(t.config.FrameBytesMax),
	}
	if _, err := conn.Write(wire.AppendAnswer(nil, a)); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// accept makes in the lane's connection from the peer. It ends the one before, and waits until nothing that came
// on that one is being handed on. It reports false if in itself was replaced or closed before that, or the peer
// removed.
func (l *lane) accept(in *inbound) bool {
	p := l.peer
	p.mu.Lock()
	if l.in != nil {
		l.in.close()
	}
	l.in = in
	if p.ctx.Err() != nil {
		in.close() // stop may have run before in was there to be closed
	}
	p.mu.Unlock()
	select {
	case l.receiving <- struct{}{}:
	case <-in.closed:
		l.gone(in)
		return false
	}
	select {
	case <-in.closed: // both may have been ready
		l.leave(in)
		return false
	default:
		return true
	}
}

// leave lets the lane's next connection from the peer hand on its packets.
func (l *lane) leave(in *inbound) {
	l.gone(in)
	<-l.receiving
}

// gone forgets in, which has ended. A guest that seemed to have a connection would stay for ever.
func (l *lane) gone(in *inbound) {
	l.peer.heardNow()
	l.peer.mu.Lock()
	defer l.peer.mu.Unlock()
	if l.in == in {
		l.in = nil
	}
}

// receive hands on what in carries until it ends.
func (l *lane) receive(in *inbound) error {
	t := l.peer.t
	frames := newFrameReader(in, t.config.FrameBytesMax)
	frames.stamped = in.stamped
	frames.pinged = func() {
		if in.show(time.Now(), pongResponse) != nil {
			in.conn.Close() // the next read says so
		}
	}
	for {
		packets, err := frames.next()
		if n := l.belong(packets); n < len(packets) {
			err = fmt.Errorf("%w: %T on a connection of class %v", wire.ErrMalformed, packets[n].Message, l.class)
			packets = packets[:n]
		}
		if len(packets) > 0 {
			l.receivedPackets.Add(uint64(len(packets)))
			l.peer.heardNow()
			t.handler.Receive(l.peer.id, packets)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// belong returns how many packets come before one that must not travel on this lane: the handler may rely on it.
func (l *lane) belong(packets []wire.Packet) int {
	for i := range packets {
		if classOf(packets[i].Message) != l.class {
			return i
		}
	}
	return len(packets)
}
