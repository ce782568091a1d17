package transport

import (
	"errors"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// A server that is not a member yet can open a peer stream, on which it asks to be added. It has no ID to send, so it
// starts the stream with a query, and needs a verified certificate.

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
	_, err := conn.Write(wire.AppendAnswer(nil, wire.Answer{Verdict: wire.Told, ClusterID: t.cluster.Load()}))
	if err := errors.Join(err, conn.SetDeadline(time.Time{})); err != nil {
		conn.Close()
		l.release()
		return
	}
	l.deliver(conn)
}
