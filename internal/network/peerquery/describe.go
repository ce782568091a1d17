package peerquery

import (
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/buildinfo"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

var describeMethod = method[struct{}, lineage.Description]{
	"describe", func(r Responder, _ struct{}) lineage.Description { return withRelease(r.Describe()) },
}

func withRelease(d lineage.Description) lineage.Description {
	major, minor := ownRelease()
	d.Release = fmt.Sprintf("%d.%d", major, minor)
	return d
}

func ownRelease() (major, minor uint64) {
	fmt.Sscanf(buildinfo.Release(), "%d.%d", &major, &minor) // a test checks the constant
	return major, minor
}

// Describe returns what the server says about itself, in any phase.
//
// A member of 0.8.0 cannot list its configuration. Its description has the members of own, and those at own's address
// and at the given ones.
func (p Peer) Describe(own lineage.Record, addresses ...string) (lineage.Description, error) {
	d, err := p.describe()
	switch {
	case err == errRelease08:
		return release08(p).describe(own, addresses)
	case IsWaiting(err):
		return release08(p).describeWaiting(err)
	}
	return d, err
}

// DescribeRunning is Describe for a caller that needs a running member. For any other server, IsWaiting is true of its
// error. That spares a waiting server of 0.8.0 the queries for its phase.
func (p Peer) DescribeRunning(own lineage.Record) (lineage.Description, error) {
	d, err := p.describeRunning()
	if err == errRelease08 {
		return release08(p).describe(own, nil)
	}
	return d, err
}

func (p Peer) describe() (lineage.Description, error) {
	d, _, err := describeMethod.call(p, struct{}{})
	if len(d.Members) > raft.MembersMax {
		return lineage.Description{}, fmt.Errorf("%w: a description with %d members", wire.ErrMalformed, len(d.Members))
	}
	for _, m := range d.Members { // errors and logs quote the addresses
		if err := wire.CheckAddress(m.Address); err != nil {
			return lineage.Description{}, fmt.Errorf("%w: %v", wire.ErrMalformed, err)
		}
	}
	return d, err
}

// describeRunning is describe, but fails for a server that waits.
func (p Peer) describeRunning() (lineage.Description, error) {
	d, err := p.describe()
	if err == nil && !d.IsRunning() {
		return lineage.Description{}, ErrWaiting
	}
	return d, err
}

// These methods return a part of a running member's description. They spare a peer of 0.8.0 the other queries.

// Identify returns the peer itself, with the incarnation of its directory.
func (p Peer) Identify() (Lookup, error) {
	d, err := p.describeRunning()
	if err == errRelease08 {
		return release08(p).identify()
	}
	return d.Self(), err
}

// FindID looks up a member by its ID.
func (p Peer) FindID(id raft.NodeID) (Lookup, error) {
	d, err := p.describeRunning()
	if err == errRelease08 {
		return release08(p).findID(id)
	}
	return d.FindID(id), err
}

// Migration returns the fields Migration and IsMigrated.
func (p Peer) Migration() (_ lineage.Migration, isMigrated bool, _ error) {
	d, err := p.describeRunning()
	if err == errRelease08 {
		return release08(p).migration()
	}
	return d.Migration, d.IsMigrated, err
}
