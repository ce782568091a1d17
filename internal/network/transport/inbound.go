package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/stamp"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// inbound is a connection that a peer dialed.
type inbound struct {
	conn        net.Conn
	incarnation uint64        // identifies the dialer's data directory; from its hello
	interval    time.Duration // between idle checks

	// Owned by the reading goroutine.
	deadlineSet, lastPong time.Time
	silent                int // consecutive intervals without any data
	received              *atomic.Uint64
	onStamp               func(stamp.Stamp) // nil if the connection carries no stamps

	once   sync.Once
	closed chan struct{}
}

func newInbound(conn net.Conn, incarnation uint64, idle time.Duration, received *atomic.Uint64) *inbound {
	return &inbound{
		conn: conn, incarnation: incarnation, interval: idle / idleChecks, received: received,
		closed: make(chan struct{}),
	}
}

func (in *inbound) close() {
	in.once.Do(func() {
		close(in.closed)
		in.conn.Close()
	})
}

// Read reads from the connection for the frame reader, and acknowledges the read with a keepalive.
func (in *inbound) Read(b []byte) (int, error) {
	for {
		// Setting a deadline on every read is costly, and an approximate one is enough.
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
		in.silent++
		if in.silent >= idleChecks {
			return 0, errIdleTimeout
		}
		in.deadlineSet = time.Time{}
	}
}

// pong sends the dialer a keepalive, at most once per pongInterval. That also keeps Linux from acknowledging each
// packet separately, as it does on connections where the application never responds.
func (in *inbound) pong() error {
	now := time.Now()
	if now.Sub(in.lastPong) < pongInterval {
		return nil
	}
	return in.writePong(now, pongKeepalive)
}

// The bytes that an acceptor writes.
const (
	pongKeepalive = 0
	pongResponse  = 1 // the immediate response to an empty frame
	pongControl   = 2 // offers a control connection
)

func (in *inbound) writePong(now time.Time, pong byte) error {
	in.lastPong = now
	in.conn.SetWriteDeadline(now.Add(in.interval))
	_, err := in.conn.Write([]byte{pong})
	return err
}

// serve identifies the member that dialed accepted, and delivers its packets until the connection ends. A peer stream
// goes to the application instead.
func (t *Transport) serve(accepted *unidentifiedConn) {
	firstBytes, _ := HandshakeTimeouts(t.config.RTT)
	accepted.deadline = time.Now().Add(t.config.HandshakeTimeout)
	accepted.SetDeadline(time.Now().Add(min(firstBytes, t.config.HandshakeTimeout)))
	conn, h, err := t.handshake(accepted)
	t.untrackUnidentified(accepted)
	if err == nil && peerquery.IsJoiner(h) {
		t.serveJoiner(conn)
		return
	}
	if err == nil && h.Class == wire.PeerStream {
		t.serveStream(conn, h, accepted.group)
		return
	}
	defer conn.Close()
	if err != nil {
		t.recordRejection(conn, err)
		return
	}
	p, err := t.acquireSender(h)
	if err != nil {
		return
	}
	defer t.releaseSender(p.id)
	l := p.lane(h.Class)
	idle, _ := l.timeouts()
	in := newInbound(conn, h.Incarnation, idle, &l.receivedBytes)
	defer in.close()
	registered := l.accept(in)
	if !registered {
		return
	}
	defer l.releaseInbound(in)
	//mutant:earlier 3 inbound-admitted-before-registration
	if err := t.admitHello(conn, h); err != nil { // again: a Recheck may have run before in was registered
		t.recordRejection(conn, err)
		return
	}
	if err := t.sendAccepted(conn); err != nil {
		return // the dialer sees the error and retries
	}
	err = p.acceptStamps(in, h)
	if err == nil {
		err = t.checkDialer(h, func(ctx context.Context) error { return p.checkRelease(ctx, h.Boot, h.Address) })
	}
	if errors.Is(err, peerquery.ErrTooOld) {
		t.recordRejection(conn, err)
	}
	betweenHosts := t.exchangesStamps(h.Boot) // other handlers are promised each packet at most once
	if err == nil && h.Class == wire.Main && betweenHosts {
		err = in.writePong(time.Now(), pongControl)
	}
	if err == nil {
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

// errNoHandshake reports a connection that the dialer closed before its hello. This member has rejected nothing: port
// probes do that all the time, and so does a peer whose dial is canceled or times out.
var errNoHandshake = errors.New("it connected but sent no handshake")

// recordRejection counts and logs a rejected connection.
func (t *Transport) recordRejection(conn net.Conn, cause error) {
	if errors.Is(cause, net.ErrClosed) || errors.Is(cause, errQueryServed) || errors.Is(cause, errNoHandshake) {
		return // closed locally (evicted, or shutting down) and already reported; or the dialer was done
	}
	t.rejected.Add(1)
	if cause != errEtcd {
		t.rejectLog.Warn("rejected connection on peer endpoint", "from", hostOf(conn), "cause", cause)
	}
}

// handshake returns the connection to use and the dialer's hello, if it is admitted.
func (t *Transport) handshake(accepted *unidentifiedConn) (conn net.Conn, h wire.Hello, err error) {
	conn = accepted.Conn
	if t.net.handshake != nil {
		conn, err = t.net.handshake(accepted)
	}
	if err == errTLSRequired {
		if _, failure := wire.ReadHello(conn); failure == nil {
			t.reject(conn, wire.WrongVersion, errTLSDisabled)
		}
	}
	if err == nil {
		h, err = t.readHello(conn, accepted)
	}
	if err == nil {
		conn, h, err = t.challenge(conn, h)
	}
	if err == nil {
		err = t.acceptHello(conn, h)
	}
	return conn, h, err
}

// readHello reads the dialer's hello or query. It serves any other protocol that it knows, and then returns an error.
func (t *Transport) readHello(conn net.Conn, accepted *unidentifiedConn) (wire.Hello, error) {
	var head bytes.Buffer
	h, err := wire.ReadHello(io.TeeReader(conn, &head))
	accepted.sentData.Store(head.Len() > 0)
	if head.Len() > 0 { // a plaintext connection is not read through accepted
		accepted.extendDeadline()
	}
	switch {
	case err != nil && bytes.HasPrefix(head.Bytes(), []byte{tlsHandshakeByte}):
		return h, errTLSDisabled
	case err != nil && isHTTP2(head.Bytes()):
		return h, errGRPC
	case err != nil && isHTTP(head.Bytes()):
		return h, t.serveHTTP(conn, head.Bytes())
	case head.Len() == 0 && isClosedByPeer(err):
		return h, errNoHandshake
	}
	if err == nil && peerquery.IsStreamSupport(h) {
		h, accepted.group, err = t.negotiateStream(conn)
	}
	if errors.Is(err, wire.ErrVersion) {
		t.reject(conn, wire.WrongVersion, err)
	}
	return h, unwrapOpError(err)
}

// acceptHello returns nil if the connection goes on. If the hello is rejected, it notifies the dialer.
func (t *Transport) acceptHello(conn net.Conn, h wire.Hello) error {
	switch proved, hasKey := conn.(*peerkey.Conn); {
	case peerquery.IsJoiner(h) && hasKey:
		return t.serveKeyRequest(proved)
	case peerquery.IsJoiner(h):
		return nil
	case h.Question():
		return t.serveQuery(conn, h)
	}
	err := t.admitHello(conn, h)
	// This member may have bootstrapped again, and so have forgotten the key.
	if errors.As(err, new(unknownKeyError)) {
		if finding := t.vetInbound(h); errors.Is(finding, ErrRejected) {
			return finding
		}
	}
	if err != nil {
		t.reportMisdirected(conn, h)
		return err
	}
	if err := t.vetInbound(h); err != nil {
		t.reject(conn, wire.UnknownSender, err)
		return fmt.Errorf("member %x: %w", h.From, err)
	}
	return nil
}

// admitHello returns nil if the sender of h is admitted. Otherwise it sends the dialer a rejection.
func (t *Transport) admitHello(conn net.Conn, h wire.Hello) error {
	verdict, err := t.bind(conn, h)
	if err == nil {
		verdict, err = t.checkHello(conn, h)
	}
	if err == nil {
		//mutant:skip peer-certificate-not-verified
		if failure := t.verify(conn, h.From); failure != nil {
			verdict, err = wire.UnknownSender, failure
		}
	}
	if err != nil {
		t.reject(conn, verdict, err)
		return fmt.Errorf("member %x of cluster %x: %v: %w", h.From, h.ClusterID, verdict, err)
	}
	return nil
}

// reject sends the dialer the verdict and the reason. A write error cannot be reported to anyone.
func (t *Transport) reject(conn net.Conn, v wire.Verdict, cause error) {
	conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: v, Reason: cause.Error()}))
}

// sendAccepted notifies the dialer that it may send.
func (t *Transport) sendAccepted(conn net.Conn) error {
	a := wire.HelloReply{
		Verdict: wire.Accepted, Incarnation: t.config.Incarnation, Boot: t.boot,
		FrameBytesMax: uint32(t.config.FrameBytesMax),
	}
	if _, err := conn.Write(wire.AppendHelloReply(nil, a)); err != nil {
		return err
	}
	return conn.SetDeadline(time.Time{})
}

// accept makes in the lane's inbound connection. It closes the previous one, and waits until that one has stopped
// delivering packets. It returns false if in itself is replaced or closed in the meantime, or the peer is removed.
func (l *lane) accept(in *inbound) bool {
	p := l.peer
	p.mu.Lock()
	if l.in != nil {
		l.in.close()
	}
	l.in = in
	if p.ctx.Err() != nil {
		in.close() // stop may have run before in was registered
	}
	p.mu.Unlock()
	select {
	case l.receiving <- struct{}{}:
	case <-in.closed:
		l.unregisterInbound(in)
		return false
	}
	select {
	case <-in.closed: // both may have been ready
		l.releaseInbound(in)
		return false
	default:
		return true
	}
}

// releaseInbound lets the lane's next inbound connection deliver its packets.
func (l *lane) releaseInbound(in *inbound) {
	l.unregisterInbound(in)
	<-l.receiving
}

// unregisterInbound forgets the closed connection in. A guest that appeared to have a connection would never expire.
func (l *lane) unregisterInbound(in *inbound) {
	l.peer.markActive()
	l.peer.mu.Lock()
	defer l.peer.mu.Unlock()
	if l.in == in {
		l.in = nil
	}
}

// receive delivers the packets from in to the handler until the connection closes.
func (l *lane) receive(in *inbound) error {
	t := l.peer.t
	frames := newFrameReader(in, t.config.FrameBytesMax)
	frames.onStamp = in.onStamp
	frames.onPing = func() {
		if err := in.writePong(time.Now(), pongResponse); err != nil {
			in.conn.Close() // the next read reports the failure
		}
	}
	for {
		packets, err := frames.next()
		if n := l.validPrefix(packets); n < len(packets) {
			err = fmt.Errorf("%w: %T on a connection of class %v", wire.ErrMalformed, packets[n].Message, l.class)
			packets = packets[:n]
		}
		if len(packets) > 0 {
			l.receivedPackets.Add(uint64(len(packets)))
			l.peer.markActive()
			t.handler.Receive(l.peer.id, packets)
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
		if l.needsHandshake() {
			return nil // the peer dials again
		}
	}
}

// validPrefix returns the number of packets before the first one of another class. The handler relies on this check.
func (l *lane) validPrefix(packets []wire.Packet) int {
	for i := range packets {
		if (classOf(packets[i].Message) == wire.Bulk) != (l.class == wire.Bulk) {
			return i
		}
	}
	return len(packets)
}
