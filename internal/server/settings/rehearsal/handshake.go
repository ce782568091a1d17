package rehearsal

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// handshake connects as transport.TLS describes. It sends no hello, which would replace the open connection.
func handshake(ctx context.Context, env platform.Env, base *tls.Config, address string) error {
	network, address := endpoint.Split(address)
	raw, err := env.Dial(ctx, network, address)
	if err != nil {
		return &net.OpError{Op: "dial", Err: err}
	}
	defer raw.Close()
	defer context.AfterFunc(ctx, func() { raw.Close() })()
	config := base.Clone()
	config.ServerName = cmp.Or(base.ServerName, endpoint.Endpoint{Network: network, Address: address}.ServerName())
	config.NextProtos = []string{"balsa-peer"}
	config.VerifyConnection = func(state tls.ConnectionState) error {
		state.ServerName = config.ServerName // crypto/tls leaves it empty if it is an IP address
		return base.VerifyConnection(state)
	}
	conn, b := tls.Client(raw, config), make([]byte, 1)
	// In TLS 1.3, only the peer's first byte shows that it has accepted this member's certificate.
	if _, err := conn.Read(b); err != nil {
		return err
	}
	// Without a request, the peer would log a rejected connection. The response does not matter.
	io.WriteString(conn, "HEAD /version HTTP/1.0\r\n\r\n")
	conn.Read(b)
	return nil
}

// classify tells a rejection from a network error, which says nothing about the certificates.
func classify(peer diagnosis.ID, err error) diagnosis.Handshake {
	h := diagnosis.Handshake{Peer: peer}
	op, isOp := errors.AsType[*net.OpError](err)
	_, isNetwork := errors.AsType[net.Error](err)
	switch {
	case err == nil:
	case isOp && op.Op == "remote error":
		h.Error = "the peer rejects this member: " + op.Err.Error()
	case isNetwork, errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.Is(err, io.ErrClosedPipe):
		h.Error, h.Inconclusive = err.Error(), true
	default:
		h.Error = "this member rejects the peer: " + describe(err)
	}
	return h
}
