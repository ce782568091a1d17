package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/transport"
)

// Place is the result of a member lookup, according to the member that was asked: see Config.FindPlace.
type Place struct {
	Cluster uint64 // for Config.Join
	Member  NodeID // the member that was looked up; zero if there is none
	// Incarnation identifies the member's data directory, or is zero if the member has not connected yet. If it has, it
	// must not start with an empty directory: see ErrReplaced.
	Incarnation uint64
	// Version is the version of the configuration behind this result. If two members disagree, the larger Version is
	// right.
	Version Index
}

// FindPlace looks up a member by address. It asks the member at peer for its cluster, and for the member that is listed
// at address. An empty address means the member at peer itself. Both are peer addresses, host:port, not client
// addresses.
//
// A server that was added by its address, and knows only the addresses of its peers, finds its Config.Join and
// Config.ID this way. FindPlace times out after two seconds. It reads only Network and TLS of c.
func (c Config) FindPlace(ctx context.Context, peer, address string) (Place, error) {
	a, err := transport.Config{Network: c.Network, TLS: c.TLS.transport()}.Ask(ctx, peer, address)
	return Place{Cluster: a.ClusterID, Member: a.Member, Incarnation: a.Incarnation, Version: a.At}, err
}

// FindMember is FindPlace by ID. A member of 0.1.0 finds no member by ID, or by an empty address.
func (c Config) FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return c.FindPlace(ctx, peer, byID+id.Hex())
}

// Deprecated: Use [Config.FindPlace].
func FindPlace(ctx context.Context, peer, address string) (Place, error) {
	return Config{}.FindPlace(ctx, peer, address)
}

// Deprecated: Use [Config.FindMember].
func FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return Config{}.FindMember(ctx, peer, id)
}

// Deprecated: Use [Config.FindPlace].
func (t *TLS) FindPlace(ctx context.Context, peer, address string) (Place, error) {
	return Config{TLS: t}.FindPlace(ctx, peer, address)
}

// Deprecated: Use [Config.FindMember].
func (t *TLS) FindMember(ctx context.Context, peer string, id NodeID) (Place, error) {
	return Config{TLS: t}.FindMember(ctx, peer, id)
}
