package peerquery

import (
	"context"
	"fmt"
	"net"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// KeyHolder returns the peer at an address, which must prove a key in each query. That key is stored in *proved.
func KeyHolder(ctx context.Context, d Dialer, own *peerkey.Secret, address string, proved *peerkey.Key) Peer {
	return func(form string) (wire.HelloReply, error) {
		conn, err := d.Connect(ctx, address)
		if err != nil {
			return wire.HelloReply{}, err
		}
		defer conn.Close()
		defer context.AfterFunc(ctx, func() { conn.Close() })()
		secured, a, err := own.Exchange(conn, wire.Hello{Address: form, WantsKeys: true})
		*proved = peerkey.KeyOf(secured)
		switch {
		case err != nil:
			return wire.HelloReply{}, err
		case !a.IsResponse() || *proved == "":
			return wire.HelloReply{}, fmt.Errorf("the server at %s has not responded with a peer key", address)
		}
		return a, nil
	}
}

// DialAsJoiner opens a peer stream for a server that is not a member. d must have a peer certificate.
func DialAsJoiner(ctx context.Context, d Dialer, address string) (net.Conn, error) {
	conn, err := d.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	_, a, err := (*peerkey.Secret)(nil).Exchange(conn, wire.Hello{Address: joinForm})
	switch {
	case !stop():
		err = ctx.Err()
	case err == nil && a.Verdict != wire.QueryResult:
		err = fmt.Errorf("the peer port has rejected this server: %s", a.Reason)
	}
	if err != nil {
		conn.Close()
		return nil, err
	}
	return conn, nil
}

// IsJoiner reports whether h is the query of DialAsJoiner. The stream follows a response with the verdict QueryResult.
func IsJoiner(h wire.Hello) bool { return h.Question() && h.Address == joinForm }
