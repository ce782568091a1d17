package peerkey

import (
	"context"
	"errors"

	"github.com/balsa-raft/balsa/raft"
)

// ErrOtherKey is wrapped by the error of a Policy for a member that the cluster knows with another key.
var ErrOtherKey = errors.New("its data directory is not the one that the cluster has admitted")

// ErrNoKey is the error of a Policy for the zero Key. Honest members get it for the connections that they have opened
// before keys were required.
var ErrNoKey = errors.New("authentication is now enabled, so the members connect again with their peer keys")

// Claim is a server's claim to be a member.
type Claim struct {
	Member raft.NodeID
	Key    Key // which it has proved
	// Address is where this member has dialed the server, if IsDialed. Otherwise the server has dialed, and named it.
	Address  string
	IsDialed bool
}

// Policy decides for a transport which keys belong to the cluster. With member zero, the key of any member will do.
type Policy interface {
	Secret() *Secret
	// IsRequired reports whether a peer without a verified certificate must prove a member's key.
	IsRequired() bool
	// Check returns nil if the key is known to be the member's. It does not block.
	Check(member raft.NodeID, key Key) error
	// Verify is like Check, but may send queries.
	Verify(context.Context, Claim) error
	// VerifiesResponses reports whether a response to a query needs a member's key too.
	VerifiesResponses() bool
	// ObserveDemand reports that the holder of a key has asked this member for the proof.
	ObserveDemand(member raft.NodeID, key Key)
}

// Settings are what a server passes to its node about peer keys.
type Settings struct {
	// Secret is stored in a data directory that has no key yet.
	Secret *Secret
	// NeedsClientCert means that clients must present a certificate.
	NeedsClientCert bool
	// IsAuthOn reports whether clients must log in, as far as this member has applied its log. AuthChanged gets a value
	// when that may have changed.
	IsAuthOn    func() bool
	AuthChanged <-chan struct{}
	// MayAuthBeOn reports whether there is another sign of that. It counts until the member has caught up.
	MayAuthBeOn func() bool
	// IsDemanded means that a peer has reported that it requires keys. An empty member has no other sign.
	IsDemanded bool
	// Authorize may be nil.
	Authorize Authorizer
}

// Authorizer asks the cluster to pin a new key for a member. peers has the keys of other members, by their addresses.
type Authorizer func(ctx context.Context, member raft.NodeID, own *Secret, peers map[string]Key) error
