package rehearsal

import (
	"context"

	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/server/platform"
)

// dial connects without TLS. It sends the query that every release serves, because a proxy accepts connections even if
// it cannot reach the peer.
func (m *Monitor) dial(ctx context.Context, env platform.Env, peer diagnosis.ID, address string) diagnosis.Handshake {
	if _, err := (transport.Config{Network: env.Network, RTT: m.rtt}).Ask(ctx, address, address); err != nil {
		return diagnosis.Handshake{Peer: peer, Error: err.Error(), Inconclusive: true}
	}
	return diagnosis.Handshake{Peer: peer}
}
