package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// MemberLookup is the result of a member lookup, according to the member that was asked: see
// Config.FindMemberByAddress.
type MemberLookup struct {
	Cluster uint64 // for Config.Join
	Member  NodeID // the member that was looked up; zero if there is none
	// Incarnation identifies the member's data directory, or is zero if the member has not connected yet. If it has, it
	// must not start with an empty directory: see ErrDataDirLost.
	Incarnation uint64
	// Version is the version of the configuration behind this result. If two members disagree, the larger Version is
	// right.
	Version Index
}

// FindMemberByAddress looks up a member by address. It asks the member at peer for its cluster, and for the member that
// is listed at address. An empty address means the member at peer itself. Both are peer addresses, host:port, not
// client addresses.
//
// A server that was added by its address, and knows only the addresses of its peers, finds its Config.Join and
// Config.ID this way. FindMemberByAddress times out after two seconds. It reads only Network and TLS of c.
func (c Config) FindMemberByAddress(ctx context.Context, peer, address string) (MemberLookup, error) {
	l, err := c.peerAt(ctx, peer).FindAddress(address)
	return MemberLookup(l), err
}

// FindMember is FindMemberByAddress by ID.
func (c Config) FindMember(ctx context.Context, peer string, id NodeID) (MemberLookup, error) {
	l, err := c.peerAt(ctx, peer).FindID(id)
	return MemberLookup(l), err
}

func (c Config) peerAt(ctx context.Context, address string) peerquery.Peer {
	return peerquery.At(ctx, transport.Config{Network: c.Network, TLS: c.TLS.transport()}, address)
}
