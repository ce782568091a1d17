package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// lane is what a peer has of each class: the packets and the connection to it, and the connection from it. The main
// lane keeps its connection to the peer open. The bulk lane, and a guest's main lane, opens one when there is something
// to send, and ends it when there has been nothing for Config.IdleTimeout.
type lane struct {
	peer  *peer
	class wire.Class
	out   outbox
	wake  chan struct{} // 1: cuts the pause before the next attempt short
	ended chan struct{} // closed when run has returned

	// receiving is held by the one connection whose packets are handed on. A newer one waits for it, or packets of the
	// older could be handed on after its own.
	receiving chan struct{} // 1; the transport's, so that it outlives a peer that is removed and added again

	receivedPackets, receivedBytes atomic.Uint64
	malformed                      atomic.Uint64 // connections from the peer that ended because of what it sent

	pinged atomic.Int64 // the transport's uptime when the outstanding ping was written; zero: none

	redialed redialed // owned by run

	// Guarded by the peer's mutex.
	conn        net.Conn // to the peer, from dial to end
	at          string   // the address that conn was dialled at
	connected   bool     // conn's hello was accepted
	boot        uint64   // of the process that accepted conn
	incarnation uint64   // of its data directory
	breaks      uint64
	lost        uint64 // of them, those that could be used before
	lastErr     error
	hinted      time.Time
	in          *inbound // from the peer: the newest
}

// turns are the lane.receiving of all peers that have one id, one after the other.
type turns struct {
	lanes [wire.Classes]chan struct{} // by class
	// users are the peers, and the connections from them, that may use it; guarded by the transport's mutex.
	users int
}

func newTurns() *turns {
	t := &turns{}
	for i := range t.lanes {
		t.lanes[i] = make(chan struct{}, 1)
	}
	return t
}

// bulkBytesMax bounds the chunks of snapshots that wait for one peer. Chunks over it are dropped, and sent again
// when no response arrives. A larger queue would only hold chunks that were sent again already.
const bulkBytesMax = 8 << 20

// classOf says on which connection m travels.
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
	if track := p.t.config.Track; track != nil {
		l.out.track = func(packet wire.Packet) func() { return track(p.id, packet) }
	}
	l.out.open(p.hasDialAddress())
	l.serve(p.guest)
}

// serve sets the lane up for a peer or a guest.
func (l *lane) serve(guest bool) {
	bytesMax := l.peer.t.config.OutboxBytesMax
	switch {
	case l.class == wire.Bulk:
		bytesMax = bulkBytesMax
	case guest:
		bytesMax = min(bytesMax, guestBytesMax)
	}
	l.out.serve(bytesMax, guest || l.class == wire.Bulk)
}

// stop ends what the lane's goroutines wait for. The caller holds the mutex and has cancelled the peer's context.
func (l *lane) stop() {
	l.out.breakOff(errMoved) // also where there is no connection yet that could break
	if l.conn != nil {
		l.conn.Close()
	}
	if l.in != nil {
		l.in.close()
	}
}

// breakOff ends the connection to the peer, if there is one. The caller holds the mutex.
func (l *lane) breakOff(why error) {
	if l.connected {
		l.out.breakOff(why)
		l.at = "" // or ConnectedAt would report a peer that has restarted elsewhere at its old address
	}
	if l.conn != nil {
		l.conn.Close()
	}
}

// hurry makes the next attempt to connect start at once.
func (l *lane) hurry() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// heard is called with each hello from the peer, of any class. The peer can be reached again. If the hello comes
// from another process than the one that accepted our connection, that connection leads nowhere, which TCP might
// not say for minutes. The caller holds the mutex.
func (l *lane) heard(h wire.Hello) {
	if l.connected {
		if l.boot != h.Boot {
			l.breakOff(errRestarted)
		}
		return
	}
	// Two members that both accept and then break would otherwise hurry each other on without a pause.
	if now := time.Now(); now.Sub(l.hinted) > backoffMax {
		l.hinted = now
		l.hurry()
	}
}

// session opens a connection and writes to it until it breaks. It returns how long packets could be written.
func (l *lane) session() (lived time.Duration, err error) {
	p := l.peer
	conn, err := l.connect()
	if err == nil {
		start := time.Now()
		l.pump(conn)
		lived = time.Since(start)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// Under the mutex, so that nobody breaks off the next connection for the sake of this one.
	if broken := l.out.reset(); broken != nil {
		err = broken
	}
	l.conn, l.connected, l.at = nil, false, ""
	if err != errIdle {
		l.breaks++
		if lived > 0 {
			l.lost++
		}
		if l.lastErr = err; lived == 0 {
			l.lastErr = classify(err)
		}
	}
	return lived, err
}

// connect dials the peer's addresses in turn until the peer responds. It returns the error of the likeliest address, or
// the peer's own rejection.
func (l *lane) connect() (conn net.Conn, err error) {
	addresses, moves := l.peer.dialAddresses()
	if len(addresses) == 0 {
		return nil, errNowhere
	}
	for _, address := range addresses {
		if l.peer.hasMoved(moves) {
			return nil, errMoved
		}
		found, failure := l.connectAt(address, moves)
		if failure == nil {
			return found, nil
		}
		r, refused := errors.AsType[*rejectedError](failure)
		switch {
		case refused && r.isFinal(), failure == errMoved:
			return nil, failure
		case err == nil, refused && r.isPeers():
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
		return nil, plain(err)
	}
	if err := l.handshake(ctx, conn, address, moves); err != nil {
		conn.Close()
		p.t.identifyCluster(ctx, address, err)
		return nil, plain(err)
	}
	p.t.config.Logger.Info("connected to peer", "member-id", p.id.Hex(), "address", address,
		"class", l.class.String())
	return conn, nil
}

// Why a connection ended.
var (
	errSilent    = errors.New("idle timeout")
	errHungUp    = errors.New("closed by the peer")
	errMoved     = errors.New("the peer was removed, or its address changed")
	errRestarted = errors.New("the peer has restarted")
	errNowhere   = errors.New("it listens on an ephemeral port and has not advertised it yet")
	errIdle      = errors.New("nothing to send")   // no failure
	errFlushed   = errors.New("all data was sent") // the peer leaves
)

// handshake sends the hello and reads the response before ctx ends, and makes conn the lane's connection.
func (l *lane) handshake(ctx context.Context, conn net.Conn, address string, moves int) error {
	p := l.peer
	p.mu.Lock()
	moved := p.moves != moves || p.ctx.Err() != nil
	if !moved {
		l.conn, l.at = conn, address // from now on stop and moveTo close it
	}
	p.mu.Unlock()
	if moved {
		return errMoved
	}
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	c := &p.t.config
	if err := p.t.verify(conn, p.id); err != nil {
		return err
	}
	if _, err := conn.Write(wire.AppendHello(nil, p.t.hello(p.id, l.class))); err != nil {
		return err
	}
	a, err := wire.ReadAnswer(conn)
	switch {
	case isTimeout(err):
		return fmt.Errorf("no handshake response within %v", c.HandshakeTimeout)
	case errors.Is(err, io.EOF):
		return errors.New("it closed the connection during the handshake")
	case err != nil:
		return err
	}
	if a.Verdict != wire.Accepted {
		return &rejectedError{a.Verdict, a.Reason}
	}
	if _, err := p.t.admit(p.id, a.Incarnation); err != nil {
		return err
	}
	if err := l.dialStamps(conn, a); err != nil {
		return err
	}
	conn.SetDeadline(time.Time{})
	l.out.limitFrames(min(c.FrameBytesMax, int(min(a.FrameBytesMax, 1<<31-1))))
	p.mu.Lock()
	l.connected, l.boot, l.incarnation, p.incarnation = true, a.Boot, a.Incarnation, a.Incarnation
	p.mu.Unlock()
	_, err = p.t.admit(p.id, a.Incarnation) // again: a Recheck may have come before it was connected
	return err
}

// write writes what is put into the outbox until the connection breaks, or it was the last.
func (l *lane) write(conn net.Conn) {
	l.out.attach(conn)
	var batch []byte
	for {
		var ok bool
		if batch, ok = l.out.take(batch); !ok {
			return
		}
		seal(batch)
		for _, sending := range l.out.writing {
			sending()
		}
		if l.out.pinging {
			l.pinged.CompareAndSwap(0, int64(l.peer.t.uptime()))
		}
		if _, err := conn.Write(batch); err != nil {
			l.out.breakOff(plain(err))
			return
		}
	}
}

// watch reads signs of life, and asks for them, until there are none. On a lane that connects only to send it also
// ends when there has been nothing to send for IdleTimeout. It sets no deadline on the writer: it closes the
// connection at its end, which ends a write that hangs.
func (l *lane) watch(conn net.Conn) {
	idle := l.peer.t.config.IdleTimeout
	interval := min(pingInterval, idle/silentMax)
	patience := int(idle / interval)
	var b [64]byte
	asked := time.Now()
	l.pinged.Store(0) // that one was lost with its connection
	l.peer.noteContact()
	for silent := 0; ; {
		conn.SetReadDeadline(time.Now().Add(interval))
		n, err := conn.Read(b[:])
		if n > 0 {
			silent = 0
			l.peer.noteContact()
			if l.handlePongs(b[:n]) && time.Since(asked) >= askInterval {
				asked = time.Now()
				l.out.wantPing()
			}
			continue
		}
		if isTimeout(err) {
			if l.out.endIdle(patience) {
				break
			}
			l.out.wantPing()
			if silent++; silent < patience {
				continue
			}
			err = errSilent
		}
		if err == io.EOF {
			err = errHungUp
		}
		l.out.breakOff(plain(err))
		break
	}
	conn.Close()
}

// handlePongs processes the peer's keepalive bytes, and reports whether round-trip times are being measured.
func (l *lane) handlePongs(signs []byte) bool {
	report := l.peer.t.config.RoundTrip
	if report == nil || l.class != wire.Main {
		return false
	}
	if at := l.pinged.Load(); at > 0 && slices.Contains(signs, pongResponse) {
		l.pinged.Store(0)
		report(l.peer.id, l.peer.t.uptime()-time.Duration(at))
	}
	return true
}

// startingTime is for how long after its own start a member says nothing of peers where nobody listens yet.
const startingTime = 3 * time.Second

// failed reports that the connection broke, or could not be made, because of err.
func (l *lane) failed(lived time.Duration, err error) {
	p := l.peer
	p.mu.Lock()
	address, leaving := p.address, p.leaving
	p.mu.Unlock()
	if p.ctx.Err() != nil || leaving || err == errIdle {
		return
	}
	if l.class == wire.Bulk {
		// Only the main lane decides whether the peer is alive. A snapshot's sender notices the missing responses.
		p.t.log.Warn("failed to open snapshot connection to peer",
			"member-id", p.id.Hex(), "address", address, "cause", err)
		return
	}
	switch {
	case lived > 0:
		p.t.config.Logger.Warn("lost the connection to peer", "member-id", p.id.Hex(), "address", address, "cause", err)
	case p.t.uptime() < startingTime && errors.Is(err, syscall.ECONNREFUSED):
		// Most likely it is only just being started, as this member is.
	case isWrongCluster(err):
		// Bitnami's entrypoint for etcd reads the log until it sees this attribute.
		p.t.log.Warn("cannot reach peer", "member-id", p.id.Hex(), "address", address, "error", "cluster ID mismatch",
			"cause", err)
	default:
		p.t.log.Warn("cannot reach peer", "member-id", p.id.Hex(), "address", address, "cause", err)
	}
	if r := (*rejectedError)(nil); errors.As(err, &r) {
		p.t.handler.Refused(p.id, r.verdict, r.reason)
	}
	p.t.handler.Unreachable(p.id)
}

func isWrongCluster(err error) bool {
	r := (*rejectedError)(nil)
	return errors.As(err, &r) && r.verdict == wire.WrongCluster
}
