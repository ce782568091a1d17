// Package balsa dials in right and wrong ways.
package balsa

import (
	secure "crypto/tls"
	"net"
	"net/http"

	_ "github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

var dialer net.Dialer // want "net.Dialer"

func (n *node) dial(l net.Listener) {
	n.config.FindMemberByAddress(ctx, peer, "")
	n.transport.Ask(ctx, peer, "")
	n.config.Network.DialContext(ctx, "tcp", peer)

	net.DialTimeout("tcp", peer, 0)             // want "net.DialTimeout"
	net.Listen("tcp", peer)                     // want "net.Listen"
	secure.Dial("tcp", peer, nil)               // want "secure.Dial"
	http.Get(peer)                              // want "http.Get"
	_ = &http.Client{}                          // want "http.Client"
	Config{}.FindMember(ctx, peer, 1)           // want "FindMember"
	Config{}.FindMemberByAddress(ctx, peer, "") // want "FindMemberByAddress"
	transport.Ask(ctx, peer, "")                // want "transport.Ask"
	n.config.TLS.transport().Ask(ctx, peer, "") // want "Ask"
}
