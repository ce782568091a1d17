package peerkey

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/raft"
)

// ErrOtherKey is wrapped by the error of a Policy for a member that the cluster knows with another key.
var ErrOtherKey = errors.New("its data directory is not the one that the cluster has admitted")

// Policy decides for a transport which keys belong to the cluster. With member zero, the key of any member will do.
type Policy interface {
	Secret() *Secret
	// IsRequired reports whether a peer without a verified certificate must prove a member's key.
	IsRequired() bool
	// Check returns nil if the key is known to be the member's. It does not block.
	Check(member raft.NodeID, key Key) error
	// Verify is like Check, but may query other members. dialed is the address at which this member has reached the
	// key's holder. It is empty if the holder has dialed.
	Verify(ctx context.Context, member raft.NodeID, key Key, dialed string) error
	// ObserveDemand reports that the holder of a key has asked this member for the proof.
	ObserveDemand(member raft.NodeID, key Key)
}

// Settings are what a server tells its node about peer keys.
type Settings struct {
	// Secret is stored in a data directory that has no key yet.
	Secret *Secret
	// IsAuthOn reports whether clients must authenticate, as far as this member has applied its log. AuthChanged gets a
	// value when that may have changed.
	IsAuthOn    func() bool
	AuthChanged <-chan struct{}
	// MayAuthBeOn reports whether there is another sign of that. It counts until the member has caught up.
	MayAuthBeOn func() bool
	// IsDemanded means that a peer has reported that it requires keys. An empty member has no other sign.
	IsDemanded bool
	// Authorize, if not nil, asks the cluster to pin a new key for this member. peers has addresses of members.
	Authorize func(ctx context.Context, member raft.NodeID, key Key, peers []string) error
}
