package transport

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// A server that is not a member yet can open a peer stream, on which it asks to be added. It has no ID to send, so it
// starts the stream with a query, and needs a verified certificate. If it proves a peer key instead, it can only ask
// for the pin of that key.

var errUncertifiedJoiner = errors.New("only a server with a peer certificate can join at the peer port")

// serveJoiner passes the stream of such a server to the application.
func (t *Transport) serveJoiner(conn net.Conn) {
	l := t.queues.of(0)
	// Without keys this is a library, whose listeners expect a member. It may also bind certificates to member IDs.
	if !t.isCertified(conn) || t.config.Keys == nil {
		t.rejectStream(conn, errUncertifiedJoiner)
		return
	}
	if err := l.reserve(); err != nil {
		t.rejectStream(conn, err)
		return
	}
	reply := wire.HelloReply{Verdict: wire.QueryResult, ClusterID: t.cluster.Load()}
	_, err := conn.Write(wire.AppendHelloReply(nil, reply))
	if err := errors.Join(err, conn.SetDeadline(time.Time{})); err != nil {
		conn.Close()
		l.release()
		return
	}
	l.deliver(conn)
}

// KeyHandler serves a server that has proved a key, which may be anybody's. conn has the deadline of the handshake, and
// is closed when the handler returns.
type KeyHandler func(ctx context.Context, conn *peerkey.Conn)

// HandleKeyRequests makes the peer port accept peerquery.DialWithKey.
func (l *Listener) HandleKeyRequests(serve KeyHandler) { l.t.keyHandler.Store(&serve) }

// serveKeyRequest runs within the handshake, so the limit on unidentified connections applies, and peers cannot
// fill the queue of the members' streams.
func (t *Transport) serveKeyRequest(conn *peerkey.Conn) error {
	_, err := conn.Write(wire.AppendHelloReply(nil, peerquery.AcceptsKeyRequest))
	if serve := t.keyHandler.Load(); serve != nil && err == nil { // it is nil while the member starts
		(*serve)(t.ctx, conn)
	}
	return errQueryServed
}
