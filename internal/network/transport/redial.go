package transport

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"syscall"

	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// A dial that fails locally with ECONNREFUSED is cheap, so a local peer that is down is dialed every redialInterval
// during the backoff. These dials are not attempts of the lane: each of those would be reported to Handler.Unreachable,
// which wakes quiesced groups.

// redialed is a connection that was made during the backoff, for the next attempt.
type redialed struct {
	conn    net.Conn
	address string
}

func (r *redialed) discard() {
	if r.conn != nil {
		r.conn.Close()
	}
	*r = redialed{}
}

// redialer returns the function with which the lane polls a local peer during its backoff. It dials once, keeps the
// connection for the next attempt, and reports success. The result is nil unless err, from the last attempt, says that
// nothing listens at a local address.
func (l *lane) redialer(err error) func() bool {
	p := l.peer
	addresses, _ := p.dialAddresses()
	noListener := oserr.Is(err, syscall.ECONNREFUSED) || errors.Is(err, fs.ErrNotExist) // the latter for a Unix socket
	if l.class != wire.Main || !noListener {
		return nil
	}
	if len(addresses) == 0 || !endpoint.IsLocal(addresses[0]) {
		return nil
	}
	return func() bool {
		ctx, cancel := context.WithTimeout(p.ctx, p.t.config.HandshakeTimeout)
		defer cancel()
		conn, err := p.t.net.dial(ctx, addresses[0])
		if err == nil {
			l.redialed = redialed{conn, addresses[0]}
		}
		return err == nil
	}
}

// dial returns a new connection to address.
func (l *lane) dial(ctx context.Context, address string) (net.Conn, error) {
	if r := l.redialed; r.conn != nil && r.address == address {
		l.redialed = redialed{}
		return r.conn, nil
	}
	return l.peer.t.net.dial(ctx, address)
}
