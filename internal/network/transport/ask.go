package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// Ask sends an encoded query to the server at peer (host:port): see package peerquery. A rejection is an error.
func Ask(ctx context.Context, peer, about string) (wire.HelloReply, error) {
	return (*TLS)(nil).Ask(ctx, peer, about)
}

// Ask is like the function Ask, but uses TLS unless t is nil.
func (t *TLS) Ask(ctx context.Context, peer, about string) (wire.HelloReply, error) {
	return Config{TLS: t}.Ask(ctx, peer, about)
}

// Ask is like the function Ask, but uses c.Network, c.TLS, c.Keys and c.RTT. It needs no Transport.
func (c Config) Ask(ctx context.Context, peer, about string) (wire.HelloReply, error) {
	ctx, cancel := context.WithTimeout(ctx, c.RTT.Timeout(handshakeTimeoutMin, rtt.Query))
	defer cancel()
	if err := c.TLS.Check(); err != nil {
		return wire.HelloReply{}, fmt.Errorf("transport: %w", err)
	}
	n := c.network().withDialTimeout(c.RTT.Timeout(dialTimeoutMin, rtt.Step))
	return n.secured(c.TLS, func(string, error) {}).askMember(ctx, peer, about, c.secret().Exchange)
}

// Connect dials a peer address over c.Network, and performs the TLS handshake if c.TLS is set. It reads no other field.
func (c Config) Connect(ctx context.Context, peer string) (net.Conn, error) {
	return c.network().secured(c.TLS, func(string, error) {}).dial(ctx, peer)
}

// Ask is like the function Ask, but uses t's network. If t requires peer keys, only a member can respond.
func (t *Transport) Ask(ctx context.Context, peer, about string) (wire.HelloReply, error) {
	if !t.verifiesResponses() {
		return t.askAnybody(ctx, peer, about)
	}
	ctx, cancel := context.WithTimeout(ctx, t.config.HandshakeTimeout)
	defer cancel()
	return t.net.askMember(ctx, peer, about, func(conn net.Conn, h wire.Hello) (net.Conn, wire.HelloReply, error) {
		conn, a, err := t.exchange(conn, h)
		if err == nil && a.IsResponse() {
			//mutant:skip any-server-responds-for-a-member
			err = t.verifyKey(ctx, conn, dialedAt(peer, 0))
		}
		return conn, a, err
	})
}

// askAnybody is Ask for a response that needs no key.
func (t *Transport) askAnybody(ctx context.Context, peer, about string) (wire.HelloReply, error) {
	ctx, cancel := context.WithTimeout(ctx, t.config.HandshakeTimeout)
	defer cancel()
	return t.net.askMember(ctx, peer, about, t.config.secret().Exchange)
}

// exchanger sends a query, and reads the response: see Transport.exchange.
type exchanger func(net.Conn, wire.Hello) (net.Conn, wire.HelloReply, error)

// askMember is ask, but returns an error for a rejection.
func (n network) askMember(ctx context.Context, peer, about string, exchange exchanger) (wire.HelloReply, error) {
	a, err := n.ask(ctx, peer, about, exchange)
	if err == nil && !a.IsResponse() {
		err = rejection{fmt.Errorf("the peer rejected the query: %v: %s", a.Verdict, a.Reason)}
	}
	if err != nil {
		return wire.HelloReply{}, fmt.Errorf("transport: ask %s: %w", peer, unwrapOpError(err))
	}
	return a, nil
}

func (n network) ask(ctx context.Context, peer, about string, exchange exchanger) (wire.HelloReply, error) {
	if err := wire.CheckAddress(about); err != nil {
		return wire.HelloReply{}, err
	}
	conn, err := n.dial(ctx, peer)
	if err != nil {
		return wire.HelloReply{}, err
	}
	defer conn.Close()
	stop := context.AfterFunc(ctx, func() { conn.SetDeadline(time.Unix(1, 0)) })
	defer stop()
	_, a, err := exchange(conn, wire.Hello{Address: about})
	if isTimeout(err) {
		err = errors.New("timed out waiting for a response")
	}
	return a, err
}

// errQueryServed ends a connection whose query has been served.
var errQueryServed = errors.New("query served")

// serveQuery responds to a query (see Ask).
func (t *Transport) serveQuery(conn net.Conn, h wire.Hello) error {
	if member, isRestricted := peerquery.Sender(h.Address); isRestricted {
		err := t.verify(conn, member)
		//mutant:false 2 any-server-replaces-a-member
		if err == nil && peerquery.ChangesMembers(h.Address) {
			err = t.checkKey(conn, member)
		}
		if err != nil {
			t.reject(conn, wire.UnknownSender, err)
			return err
		}
	}
	if t.tracker != nil && peerquery.IsLogReport(h.Address) {
		conn.Write(t.tracker.LogReport()) // if that fails, the peer asks again
		return errQueryServed
	}
	a, responds := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: t.cluster.Load()}, true
	if t.config.Serve != nil {
		a, responds = t.config.Serve(h.Address)
	}
	if responds {
		conn.Write(wire.AppendHelloReply(nil, a)) // a write error cannot be reported to anyone
	}
	return errQueryServed
}
