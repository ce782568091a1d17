package node

import (
	"context"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

type MemberLookup = peerquery.Lookup

func (c Config) FindMemberByAddress(ctx context.Context, peer, address string) (MemberLookup, error) {
	return c.peerAt(ctx, peer).FindAddress(address)
}

func (c Config) FindMember(ctx context.Context, peer string, id NodeID) (MemberLookup, error) {
	return c.peerAt(ctx, peer).FindID(id)
}

func (c Config) peerAt(ctx context.Context, address string) peerquery.Peer {
	return peerquery.At(ctx, transport.Config{Network: c.Network, TLS: c.TLS, RTT: c.rtt()}, address)
}
