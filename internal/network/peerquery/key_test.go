package peerquery

import (
	"context"
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/network/peerkey"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// acceptor is the server behind each connection. It gets the connection after the hello.
type acceptor func(net.Conn)

func (acceptor) Ask(context.Context, string, string) (wire.HelloReply, error) {
	return wire.HelloReply{}, io.EOF
}

func (serve acceptor) Connect(context.Context, string) (net.Conn, error) {
	if serve == nil {
		return nil, net.ErrClosed
	}
	dialed, accepted := net.Pipe()
	go func() {
		defer accepted.Close()
		wire.ReadHello(accepted)
		serve(accepted)
	}()
	return dialed, nil
}

// TestResponseOfAKeyHolder: KeyHolder needs a response under a key, and DialAsJoiner one without.
func TestResponseOfAKeyHolder(t *testing.T) {
	own, theirs := peerkey.NewSecret(peerkey.Seed{1}), peerkey.NewSecret(peerkey.Seed{2})
	responds := func(verdict wire.Verdict, withKey bool) acceptor {
		return func(conn net.Conn) {
			if withKey {
				conn, _, _ = theirs.Challenge(conn)
			}
			conn.Write(wire.AppendHelloReply(nil, wire.HelloReply{Verdict: verdict, Member: 2}))
		}
	}
	for name, test := range map[string]struct {
		server           acceptor
		isProved, admits bool
	}{
		"with a key":             {server: responds(wire.QueryResult, true), isProved: true},
		"without a key":          {server: responds(wire.QueryResult, false), admits: true},
		"a rejection with a key": {server: responds(wire.UnknownSender, true)},
		"a rejection":            {server: responds(wire.UnknownSender, false)},
		"closed":                 {server: func(net.Conn) {}},
		"silent":                 {server: func(conn net.Conn) { io.Copy(io.Discard, conn) }},
		"down":                   {},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			proved := own.Key // of an earlier query
			found, err := KeyHolder(ctx, test.server, own, "b:1", &proved).Identify()
			if (err == nil) != test.isProved || (found.Member == 2) != test.isProved ||
				err == nil && proved != theirs.Key {
				t.Errorf("%s: got %+v, %v, and the key %s", name, found, err, proved)
			}
			ctx, cancel = context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			conn, err := DialAsJoiner(ctx, test.server, "b:1")
			if (err == nil) != test.admits || (conn != nil) != test.admits {
				t.Errorf("%s, as a joiner: got %v", name, err)
			}
		})
	}
}

// TestWhichQueriesChangeMembers: the others need no key.
func TestWhichQueriesChangeMembers(t *testing.T) {
	for form, want := range map[string]bool{
		Replace{1, 2, 3}.form08(): true, Replace{1, 2, 0}.form08(): false,
		replaceMethod.form(Replace{1, 2, 3}): true, replaceMethod.form(Replace{1, 2, 0}): false,
		selfForm: false, keyForm: false, joinForm: false,
	} {
		if ChangesMembers(form) != want {
			t.Errorf("%q changes the members: %t", form, !want)
		}
		if IsJoiner(wire.Hello{Address: form}) != (form == joinForm) || IsJoiner(wire.Hello{From: 1, Address: form}) {
			t.Errorf("%q is mistaken for another hello", form)
		}
	}
}
