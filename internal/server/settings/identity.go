package settings

import (
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// Member is an entry of the initial membership. Its peers use the first of its URLs.
type Member struct {
	ID       uint64
	Name     string
	PeerURLs []string
}

// Identity says which member of which cluster a server is. It is no setting, because most servers learn it when they
// start, from their data directory or their peers.
type Identity struct {
	ID        uint64
	Members   []Member // the initial membership
	ClusterID uint64   // the initial one; clients see that of Cluster
	Join      uint64   // in place of the last two, the ID that clients see of an existing cluster
}

// Initial returns the initial member with an ID.
func (id Identity) Initial(memberID uint64) (_ Member, isInitial bool) {
	for _, m := range id.Members {
		if m.ID == memberID {
			return m, true
		}
	}
	return Member{}, false
}

// Cluster returns the cluster ID that clients see, and that balsa.DataDirOwner reads from a data directory.
func (id Identity) Cluster() uint64 {
	first := node.Config{ClusterID: id.ClusterID, Join: id.Join}
	for _, m := range id.Members {
		first.Members = append(first.Members, node.Member{ID: balsa.NodeID(m.ID)})
	}
	return first.Cluster()
}

// Check returns an error unless a server with these settings can run as this member.
func (id Identity) Check(s *Settings) error {
	if id.Join != 0 {
		return id.checkJoin(s)
	}
	if _, isInitial := id.Initial(id.ID); !isInitial {
		return fmt.Errorf("server: Identity.Members does not contain this member's id %x", id.ID)
	}
	for _, m := range id.Members {
		if len(m.PeerURLs) == 0 || etcdapi.PeerAddress(m.PeerURLs[0]) == "" {
			return fmt.Errorf("server: member %x of Identity.Members has peer URLs %q: "+
				"the first must be http://HOST:PORT", m.ID, m.PeerURLs)
		}
	}
	return nil
}

func (id Identity) checkJoin(s *Settings) error {
	switch {
	case len(id.Members) > 0:
		return errors.New("server: Identity.Members and Identity.Join exclude each other: a joining member learns " +
			"the membership from the cluster")
	case id.ID == 0:
		return errors.New("server: Identity.ID is zero: a joining member needs the ID under which it was added")
	case s.ListenPeer == "":
		return errors.New("server: Settings.ListenPeer is empty: " +
			"a joining member needs an address to listen on for peers")
	}
	return nil
}

// BootstrapConfig returns the configuration with which the Raft node of an initial member bootstraps the cluster.
func (s *Settings) BootstrapConfig(id Identity) node.Config {
	return node.Config{Dir: s.Dir, ID: balsa.NodeID(id.ID), ClusterID: id.ClusterID, Members: s.RaftMembers(id)}
}

// RaftMembers converts the initial members to those of the Raft node.
func (s *Settings) RaftMembers(id Identity) (members []node.Member) {
	for _, m := range id.Members {
		members = append(members, node.Member{ID: balsa.NodeID(m.ID), Address: s.addressOf(m)})
	}
	return members
}

// addressOf returns the address of an initial member. Without PeerURLs, port 0 selects a free port, as in
// balsa.Identity.Members. If it meant port 2380, two such servers could not run on one host.
func (s *Settings) addressOf(m Member) string {
	if len(s.PeerURLs) == 0 {
		return endpoint.AddressOf(m.PeerURLs[0])
	}
	return etcdapi.PeerAddress(m.PeerURLs[0])
}
