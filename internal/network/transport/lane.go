package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// lane is a peer's state for one traffic class: the outbox, the outbound connection and the inbound connection. The
// main lane keeps its outbound connection open. The bulk lane and a guest's main lane dial on demand, and disconnect
// after Config.IdleTimeout with nothing to send. The control lane follows the main one.
type lane struct {
	peer  *peer
	class wire.Class
	out   outbox
	wake  chan struct{} // capacity 1; interrupts the backoff before the next dial
	ended chan struct{} // closed when run has returned

	// receiving is a lock held by the connection that is delivering packets. A newer connection waits for it, or
	// packets from the older one could be delivered out of order.
	receiving chan struct{} // capacity 1; owned by the transport, so it survives removing and re-adding the peer

	receivedPackets, receivedBytes atomic.Uint64
	malformed                      atomic.Uint64 // inbound connections closed because of malformed data

	roundTrip atomic.Int64 // path.roundTrip, for readers without the mutex; zero if it is unknown

	redialed   redialed  // owned by run
	reportedAt time.Time // the last call of Config.RoundTrip; owned by watch

	// Guarded by the peer's mutex.
	conn        net.Conn // outbound; set from dial until close
	address     string   // the address that conn was dialed at
	connected   bool     // conn's hello was accepted
	boot        uint64   // identifies the process that accepted conn
	incarnation uint64   // identifies its data directory
	breaks      uint64
	lost        uint64 // breaks of established connections
	lastErr     error
	lastWake    time.Time
	in          *inbound // the newest inbound connection
}

// receiveLocks holds the lane.receiving locks of one member ID. Successive peers with that ID share them.
type receiveLocks struct {
	lanes [laneCount]chan struct{}
	// users counts the peers and inbound connections that refer to it. The transport's mutex guards it.
	users int
}

func newReceiveLocks() *receiveLocks {
	t := &receiveLocks{}
	for i := range t.lanes {
		t.lanes[i] = make(chan struct{}, 1)
	}
	return t
}

// bulkBytesMax bounds the snapshot chunks queued for one peer. Excess chunks are dropped, and their sender
// retransmits them.
const bulkBytesMax = 8 << 20

// classOf returns the class of connection that carries m.
func classOf(m raft.Message) wire.Class {
	if _, ok := m.(raft.InstallSnapshot); ok {
		return wire.Bulk
	}
	return wire.Main
}

func (l *lane) init(p *peer, class wire.Class, receiving chan struct{}) {
	l.peer, l.class, l.receiving = p, class, receiving
	l.wake, l.ended = make(chan struct{}, 1), make(chan struct{})
	l.out.init(0, p.t.config.FrameBytesMax)
	if track := p.t.config.Track; track != nil && class != wire.Control {
		l.out.track = func(packet wire.Packet) func() { return track(p.id, packet) }
	}
	l.out.setOpen(p.hasDialAddress())
	l.out.path.piggyback = class == wire.Main && p.t.tracker != nil // only a host uses the measurements
	if class == wire.Control {
		l.out.configure(controlBytesMax, true)
	}
	l.configure(p.guest)
}

// configure sets the lane up for a peer or a guest.
func (l *lane) configure(guest bool) {
	bytesMax := l.peer.t.config.OutboxBytesMax
	switch {
	case l.class == wire.Control:
		return // it follows the main connection
	case l.class == wire.Bulk:
		bytesMax = bulkBytesMax
	case guest:
		bytesMax = min(bytesMax, guestBytesMax)
	}
	l.out.configure(bytesMax, guest || l.class == wire.Bulk)
}

// stop unblocks the lane's goroutines. The caller holds the mutex and has canceled the peer's context.
func (l *lane) stop() {
	l.out.abort(errMoved) // needed even if there is no connection yet
	if l.conn != nil {
		l.conn.Close()
	}
	if l.in != nil {
		l.in.close()
	}
}

// disconnect closes the outbound connection, if there is one. The caller holds the mutex.
func (l *lane) disconnect(cause error) {
	if l.connected {
		l.out.abort(cause)
		l.address = "" // or ConnectedAt would report a peer that has restarted elsewhere at its old address
	}
	if l.conn != nil {
		l.conn.Close()
	}
}

// skipBackoff makes the next connection attempt start at once.
func (l *lane) skipBackoff() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// handleHello is called for each hello from the peer, of any class, which shows that the peer is reachable again. If
// the hello comes from a different process than the one that accepted our connection, that connection is dead, which
// TCP might not report for minutes. The caller holds the mutex.
func (l *lane) handleHello(h wire.Hello) {
	if l.connected {
		if l.boot != h.Boot {
			l.disconnect(errRestarted)
		}
		return
	}
	// Rate-limited, or two members whose connections break right after the handshake would redial in a tight loop.
	if now := time.Now(); now.Sub(l.lastWake) > backoffMax {
		l.lastWake = now
		l.skipBackoff()
	}
}

// session opens a connection and writes to it until it breaks. It returns how long packets could be written.
func (l *lane) session() (lifetime time.Duration, err error) {
	p := l.peer
	conn, err := l.connect()
	if err == nil {
		start := time.Now()
		l.pump(conn)
		lifetime = time.Since(start)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// Under the mutex, so that a disconnect meant for this connection cannot hit the next one.
	broken := l.out.reset()
	if broken != nil {
		err = broken
	}
	l.conn, l.connected, l.address = nil, false, ""
	if l.class == wire.Main {
		p.followMain(err)
	}
	if err != errIdle {
		l.breaks++
		if lifetime > 0 {
			l.lost++
		}
		l.lastErr = err
		if lifetime == 0 {
			l.lastErr = classify(err)
		}
	}
	return lifetime, err
}

// connect dials the peer's addresses in turn until the peer responds. It returns the error of the likeliest address, or
// the peer's own rejection.
func (l *lane) connect() (conn net.Conn, err error) {
	addresses, moves := l.peer.dialAddresses()
	if len(addresses) == 0 {
		return nil, errEphemeralPort
	}
	for _, address := range addresses {
		if l.peer.hasMoved(moves) {
			return nil, errMoved
		}
		found, failure := l.connectAt(address, moves)
		if failure == nil {
			return found, nil
		}
		r, rejected := errors.AsType[*rejectedError](failure)
		switch {
		case rejected && r.isFinal(), failure == errMoved:
			return nil, failure
		case err == nil, rejected && r.isFromPeer():
			err = failure
		}
	}
	return nil, err
}

// connectAt dials one address and performs the handshake.
func (l *lane) connectAt(address string, moves int) (net.Conn, error) {
	p := l.peer
	if err := p.t.vet(p.ctx, p.id, address, false); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(p.ctx, p.t.config.HandshakeTimeout)
	defer cancel()
	conn, err := l.dial(ctx, address)
	if err != nil {
		return nil, unwrapOpError(err)
	}
	conn, err = l.handshake(ctx, conn, address, moves)
	if err != nil {
		conn.Close()
		p.t.identifyCluster(ctx, address, err)
		return nil, unwrapOpError(err)
	}
	p.t.config.Logger.Info("connected to peer", "member-id", p.id.Hex(), "address", address,
		"class", l.class.String())
	return conn, nil
}

// Reasons why a connection was closed.
var (
	errIdleTimeout   = errors.New("idle timeout")
	errClosedByPeer  = errors.New("closed by the peer")
	errMoved         = errors.New("the peer was removed, or its address changed")
	errRestarted     = errors.New("the peer has restarted")
	errEphemeralPort = errors.New("it listens on an ephemeral port and has not advertised it yet")
	errIdle          = errors.New("nothing to send")   // not a failure
	errFlushed       = errors.New("all data was sent") // the peer is being removed
)

// handshake sends the hello and reads the response before ctx ends. It returns the lane's new connection, which is conn
// or wraps it. The caller closes that after an error.
func (l *lane) handshake(ctx context.Context, conn net.Conn, address string, moves int) (net.Conn, error) {
	p := l.peer
	p.mu.Lock()
	moved := p.moves != moves || p.ctx.Err() != nil
	if !moved {
		l.conn, l.address = conn, address // from now on stop and moveTo close it
	}
	p.mu.Unlock()
	if moved {
		return conn, errMoved
	}
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	if err := p.t.verify(conn, p.id); err != nil {
		return conn, err
	}
	started := time.Now()
	conn, a, err := p.t.exchange(conn, p.t.hello(p.id, l.class))
	switch {
	case isTimeout(err):
		return conn, fmt.Errorf("no handshake response within %v", p.t.config.HandshakeTimeout)
	case errors.Is(err, io.EOF):
		return conn, errors.New("it closed the connection during the handshake")
	case err != nil:
		return conn, err
	case a.Verdict != wire.Accepted:
		return conn, &rejectedError{a.Verdict, a.Reason}
	}
	p.lastRoundTrip.CompareAndSwap(0, int64(time.Since(started))) // the first calls precede the first ping
	return conn, l.establish(conn, a, address)
}

// establish completes the handshake on a connection that the peer has accepted.
func (l *lane) establish(conn net.Conn, a wire.HelloReply, address string) error {
	p, c := l.peer, &l.peer.t.config
	p.mu.Lock()
	l.conn = conn
	p.mu.Unlock()
	if err := p.t.verifyKey(p.ctx, conn, dialedAt(address, p.id)); err != nil {
		return err
	}
	if err := p.t.admit(conn, p.id, a.Incarnation); err != nil {
		return err
	}
	if err := l.dialStamps(conn, a); err != nil {
		return err
	}
	conn.SetDeadline(time.Time{})
	if err := p.checkAcceptor(p.ctx, a.Boot, address); err != nil {
		return err
	}
	if l.class == wire.Main && p.knownRelease(a.Boot) == nil {
		p.t.running.Go(func() { l.awaitRelease(conn, a.Boot, address) })
	}
	l.out.limitFrames(min(c.FrameBytesMax, int(min(a.FrameBytesMax, 1<<31-1))))
	p.mu.Lock()
	l.connected, l.boot, l.incarnation, p.incarnation = true, a.Boot, a.Incarnation, a.Incarnation
	p.mu.Unlock()
	//mutant:earlier 3 lane-admitted-before-it-is-connected
	err := p.t.admit(conn, p.id, a.Incarnation) // again: a Recheck may have run before connected was set
	return err
}

// write writes batches from the outbox until the connection breaks or the last batch has been written.
func (l *lane) write(conn net.Conn) {
	l.out.attach(conn)
	var batch []byte
	for {
		var ok bool
		batch, ok = l.out.take(batch)
		if !ok {
			return
		}
		seal(batch)
		for _, sending := range l.out.writing {
			sending()
		}
		if _, err := conn.Write(batch); err != nil {
			l.out.abort(unwrapOpError(err))
			return
		}
	}
}

// startupGrace is how long after its own start a member does not log peers that are not listening yet.
const startupGrace = 3 * time.Second

// reportFailure reports that the connection broke, or could not be established, because of err.
func (l *lane) reportFailure(lifetime time.Duration, err error) {
	p := l.peer
	p.mu.Lock()
	address, leaving := p.address, p.leaving
	p.mu.Unlock()
	if p.ctx.Err() != nil || leaving || err == errIdle || err == errMainClosed {
		return
	}
	if l.class == wire.Control {
		if lifetime == 0 && p.connectedAt() != "" { // otherwise the main lane reports the cause
			p.t.log.Warn("failed to open control connection to peer", "member-id", p.id.Hex(), "cause", err)
		}
		return
	}
	if l.class == wire.Bulk {
		// Only the main lane decides whether the peer is alive. A snapshot's sender notices the missing responses.
		p.t.log.Warn("failed to open snapshot connection to peer",
			"member-id", p.id.Hex(), "address", address, "cause", err)
		return
	}
	switch {
	case lifetime > 0:
		p.t.config.Logger.Warn("lost the connection to peer", "member-id", p.id.Hex(), "address", address, "cause", err)
	case p.t.uptime() < startupGrace && (oserr.Is(err, syscall.ECONNREFUSED) || isAboutToBootstrap(err)):
		// The peer is probably still starting, like this member.
	case isWrongCluster(err):
		// Bitnami's entrypoint for etcd reads the log until it sees this attribute.
		p.t.log.Warn("cannot reach peer", "member-id", p.id.Hex(), "address", address, "error", "cluster ID mismatch",
			"cause", err)
	default:
		p.t.log.Warn("cannot reach peer", "member-id", p.id.Hex(), "address", address, "cause", err)
	}
	if r := (*rejectedError)(nil); errors.As(err, &r) {
		p.t.handler.Rejected(p.id, r.verdict, r.reason)
	}
	p.t.handler.Unreachable(p.id)
}

func isAboutToBootstrap(err error) bool {
	r := (*rejectedError)(nil)
	return errors.As(err, &r) && r.reason == peerquery.AboutToBootstrap
}

func isWrongCluster(err error) bool {
	r := (*rejectedError)(nil)
	return errors.As(err, &r) && r.verdict == wire.WrongCluster
}
