package balsa

import (
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// Network is how members reach each other: see Config.Network. A net.ListenConfig and a net.Dialer together implement
// it, which gives access to their options:
//
//	config.Network = &struct {
//		net.ListenConfig
//		net.Dialer
//	}{}
//
// Definition:
//
//	type Network interface {
//		Listen(ctx context.Context, network, address string) (net.Listener, error)
//		DialContext(ctx context.Context, network, address string) (net.Conn, error)
//	}
type Network = transport.Network
