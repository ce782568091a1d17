package process

import (
	"cmp"

	"github.com/balsa-raft/balsa/internal/host/discovery"
	"github.com/balsa-raft/balsa/raft"
)

// AskNextGroup asks a host for the next group that lists this one.
func (p *Process) AskNextGroup(peer raft.NodeID, after raft.GroupID) (discovery.Listing, error) {
	m, _ := p.Members.Configuration().Member(peer)
	address := cmp.Or(p.Transport.ConnectedAt()[peer], m.Address)
	g, err := p.PeerAt(p.Ctx, address).NextGroup(p.Host.Identity().ClusterID, p.config.ID, after)
	return discovery.Listing(g), err
}
