package transport

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// ErrNoPeerStreams is wrapped by Dial's error if the other member's release is too old for this one.
var ErrNoPeerStreams = errors.New("the peer must be upgraded")

// A Stream is a connection on which the applications of two members run their own protocol. It is opened and
// admitted like a packet connection, and ends with the peer; in between, it belongs to the application.
type Stream struct {
	net.Conn
	peer        *peer
	incoming    bool   // opened by the peer
	incarnation uint64 // identifies the peer's data directory
	boot        uint64 // identifies the peer's process
}

// peerStreamsMax bounds the open inbound streams of one peer.
const peerStreamsMax = 64

var errPeerStreamsFull = fmt.Errorf("too many peer streams: this member already has %d open from the dialing member",
	peerStreamsMax)

// Close closes the stream. The application calls it; the transport closes the remaining streams with closeStreams.
func (c *Stream) Close() error {
	c.peer.markActive() // restarts a guest's idle timeout, as closing any other connection does
	c.peer.mu.Lock()
	delete(c.peer.peerStreams, c)
	c.peer.mu.Unlock()
	return c.Conn.Close()
}

// PeerID returns the ID of the peer, which has passed the handshake, but need not be a member.
func (c *Stream) PeerID() uint64 { return uint64(c.peer.id) }

// register adds c to its peer's streams, so that it is closed when the peer stops.
func (c *Stream) register() error {
	p := c.peer
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() != nil {
		return errMoved // stop has run, and would not find c
	}
	incoming := 0
	for other := range p.peerStreams {
		if other.incoming {
			incoming++
		}
	}
	if c.incoming && incoming >= peerStreamsMax {
		return errPeerStreamsFull
	}
	if p.peerStreams == nil {
		p.peerStreams = map[*Stream]struct{}{}
	}
	p.peerStreams[c] = struct{}{}
	return nil
}

// closeStreams closes the streams for which match returns true. The caller holds the mutex.
func (p *peer) closeStreams(match func(*Stream) bool) {
	for c := range p.peerStreams {
		if match(c) {
			delete(p.peerStreams, c)
			c.Conn.Close()
		}
	}
}

// recheckPeerStreams closes the streams that Admit now rejects.
func (p *peer) recheckPeerStreams() {
	p.mu.Lock()
	var all []*Stream
	for c := range p.peerStreams {
		all = append(all, c)
	}
	p.mu.Unlock()
	for _, c := range all {
		if err := p.t.admit(c.Conn, p.id, c.incarnation); err != nil {
			c.Close()
			p.logClosed("peer stream", err)
		}
	}
}

// Dial opens a peer stream to another member, at the addresses to which its packets are sent. The caller owns the
// connection. It is closed when the peer is removed, restarts, is rejected by Config.Admit, or is silent on the main
// connection for Config.IdleTimeout. The caller must detect a failure of this connection alone, with its own protocol
// or with deadlines. ctx applies only to opening it.
func (t *Transport) Dial(ctx context.Context, to raft.NodeID) (net.Conn, error) {
	return t.DialGroup(ctx, to, 0)
}

// DialGroup is Dial for the peer's GroupListener of a group.
func (t *Transport) DialGroup(ctx context.Context, to raft.NodeID, group raft.GroupID) (net.Conn, error) {
	if t.ctx.Err() != nil {
		return nil, ErrClosed
	}
	if to == t.config.ID {
		return nil, fmt.Errorf("transport: cannot open a peer stream to member %x: it is the local member", uint64(to))
	}
	p := (*t.peers.Load())[to]
	if p == nil {
		return nil, fmt.Errorf("transport: no address of member %x is known", uint64(to))
	}
	c, err := p.dialStream(ctx, group)
	if err != nil {
		return nil, fmt.Errorf("transport: cannot open a peer stream to member %x: %w", uint64(to), err)
	}
	return c, nil
}

// dialStream tries the peer's addresses in turn, starting with the connected one. It returns the error of the likeliest
// address, or the peer's own rejection.
func (p *peer) dialStream(ctx context.Context, group raft.GroupID) (c *Stream, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(p.ctx, func() { cancel(errMoved) })()
	addresses, _ := p.dialAddresses()
	connected := p.connectedAt()
	if i := slices.Index(addresses, connected); i > 0 {
		addresses = slices.Insert(slices.Delete(addresses, i, i+1), 0, connected)
	}
	err = errors.New("it has not advertised an address")
	for i, address := range addresses {
		c, failure := p.dialStreamAt(ctx, group, address)
		if failure == nil {
			if failure = p.checkAcceptor(ctx, c.boot, address); failure != nil {
				c.Close()
			}
		}
		if errors.Is(failure, peerquery.ErrTooOld) {
			return nil, fmt.Errorf("%w: %w", ErrNoPeerStreams, failure)
		}
		if failure == nil {
			return c, nil
		}
		if ctx.Err() != nil {
			return nil, context.Cause(ctx)
		}
		r, rejected := errors.AsType[*rejectedError](failure)
		if rejected && r.isFinal() {
			return nil, failure
		}
		if i == 0 || rejected && r.isFromPeer() {
			err = failure
		}
	}
	return nil, err
}

// dialStreamAt opens a stream at one address.
func (p *peer) dialStreamAt(ctx context.Context, group raft.GroupID, address string) (*Stream, error) {
	ctx, cancel := context.WithTimeout(ctx, streamTimeout(p))
	defer cancel()
	if err := p.t.vet(ctx, p.id, address, false); err != nil {
		return nil, err
	}
	conn, err := p.t.net.dial(ctx, address)
	if err != nil {
		return nil, unwrapOpError(err)
	}
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	c, err := p.handshakeStream(ctx, conn, group, address)
	if !stop() && err == nil {
		c.Close()
		return nil, ctx.Err() // the expired deadline has made conn unusable
	}
	switch {
	case err == nil:
		return c, nil
	case isTimeout(err):
		err = fmt.Errorf("no response within %v", streamTimeout(p))
	case errors.Is(err, io.EOF):
		err = errors.New("it closed the connection without responding")
	}
	conn.Close()
	return nil, unwrapOpError(err)
}

// handshakeStream sends the query that every peer stream starts with, and then the hello.
func (p *peer) handshakeStream(
	ctx context.Context, conn net.Conn, group raft.GroupID, address string,
) (*Stream, error) {
	t := p.t
	if err := t.verify(conn, p.id); err != nil {
		return nil, err
	}
	if _, err := conn.Write(wire.AppendHello(nil, peerquery.StreamSupport())); err != nil {
		return nil, err
	}
	a, err := wire.ReadHelloReply(conn)
	switch {
	case err != nil:
		return nil, err
	case a.Verdict != wire.QueryResult:
		return nil, &rejectedError{a.Verdict, a.Reason}
	case a.Member == 0:
		return nil, errors.New("the process at its address did not identify itself")
	}
	if group != 0 {
		if _, err := conn.Write(wire.AppendHello(nil, peerquery.StreamGroup(group))); err != nil {
			return nil, err
		}
	}
	conn, a, err = t.exchange(conn, t.hello(p.id, wire.PeerStream))
	if err != nil {
		return nil, err
	}
	if a.Verdict != wire.Accepted {
		return nil, &rejectedError{a.Verdict, a.Reason}
	}
	if err := t.verifyKey(ctx, conn, dialedAt(address, p.id)); err != nil {
		return nil, err
	}
	c := &Stream{Conn: conn, peer: p, incarnation: a.Incarnation, boot: a.Boot}
	if err := c.register(); err != nil {
		return nil, err
	}
	if err := t.admit(conn, p.id, a.Incarnation); err != nil { // after register, so that no Recheck is missed
		c.Close()
		return nil, err
	}
	return c, nil
}

// negotiateStream responds to the query that precedes a peer stream, and returns the following hello and its group.
func (t *Transport) negotiateStream(conn net.Conn) (wire.Hello, raft.GroupID, error) {
	a := peerquery.ServeStreamSupport(t.cluster.Load(), t.config.ID, t.config.Incarnation)
	if _, err := conn.Write(wire.AppendHelloReply(nil, a)); err != nil {
		return wire.Hello{}, 0, errQueryServed
	}
	h, err := wire.ReadHello(conn)
	group, hasGroup, errGroup := peerquery.ParseStreamGroup(h)
	if errGroup != nil {
		return h, 0, errGroup
	}
	if hasGroup {
		h, err = wire.ReadHello(conn)
	}
	if isClosedByPeer(err) {
		err = errQueryServed // the dialer only wanted the response, or has stopped before it read that
	}
	return h, group, err
}

// serveStream passes the stream that the sender of h opens on conn to the application.
func (t *Transport) serveStream(conn net.Conn, h wire.Hello, group raft.GroupID) {
	l := t.queues.of(group)
	if err := l.reserve(); err != nil {
		t.rejectStream(conn, err)
		return
	}
	c := t.acceptStream(conn, h)
	if c != nil {
		l.deliver(c)
		return
	}
	l.release()
}

// rejectStream rejects a stream during its handshake.
func (t *Transport) rejectStream(conn net.Conn, cause error) {
	t.reject(conn, wire.NotTaken, cause)
	conn.Close()
	if cause != errNoListener { // that case is normal, and dialers keep retrying
		t.recordRejection(conn, cause)
	}
}

// acceptStream completes the stream's handshake. On failure it closes conn and returns nil.
func (t *Transport) acceptStream(conn net.Conn, h wire.Hello) *Stream {
	p, err := t.acquireSender(h)
	if err != nil {
		conn.Close()
		return nil
	}
	defer t.releaseSender(p.id)
	c := &Stream{Conn: conn, peer: p, incoming: true, incarnation: h.Incarnation, boot: h.Boot}
	if err := c.register(); err != nil {
		t.rejectStream(conn, err)
		return nil
	}
	err = t.admitHello(conn, h) // again: a Recheck may have run before c was registered
	if err != nil {
		t.recordRejection(conn, err)
	} else {
		err = t.sendAccepted(conn)
	}
	if err != nil {
		c.Close()
		return nil
	}
	return c
}
