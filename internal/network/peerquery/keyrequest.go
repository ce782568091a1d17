package peerquery

import (
	"context"
	"errors"
	"net"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// AcceptsKeyRequest is the response to DialWithKey. Release 0.8 has others: a rejection, or one that starts a stream.
var AcceptsKeyRequest = wire.HelloReply{Verdict: wire.QueryResult, At: 1}

// ErrNoKeyRequests is the error of DialWithKey for a member of release 0.8.
var ErrNoKeyRequests = errors.New("it pins a new key only at its client port")

// DialWithKey opens a connection on which a server can ask for the pin of its own key. It is the query of DialAsJoiner,
// in which each side proves its key. The member must prove the expected one.
func DialWithKey(
	ctx context.Context, d Dialer, own *peerkey.Secret, address string, expected peerkey.Key,
) (net.Conn, error) {
	conn, err := d.Connect(ctx, address)
	if err != nil {
		return nil, err
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	proved, a, err := own.Exchange(conn, wire.Hello{Address: joinForm, WantsKeys: true})
	switch key := peerkey.KeyOf(proved); {
	case !stop():
		err = ctx.Err()
	case err != nil:
	//mutant:false login-goes-to-another-key
	case key == "" || key != expected:
		err = errors.New("it has not proved the key of its member")
	case a != AcceptsKeyRequest:
		err = ErrNoKeyRequests
	default:
		return proved, nil
	}
	conn.Close()
	return nil, err
}
