package loader

import (
	"fmt"
	"path/filepath"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

// logStartup writes the first line of a server's log: which program starts, as which member, and at which addresses.
// The keys are etcd's.
func (c *Server) logStartup() {
	dataDir, err := filepath.Abs(c.Dir)
	if err != nil {
		dataDir = c.Dir
	}
	line := []any{"balsa-version", c.Version, "etcd-version", etcdapi.EtcdVersion, "name", c.Name}
	if id := c.knownID(); id != 0 {
		line = append(line, "local-member-id", fmt.Sprintf("%x", id))
	}
	c.Logger.Info("starting a Balsa server", append(line, "data-dir", dataDir,
		"listen-client-urls", c.listenClient, "advertise-client-urls", c.AdvertiseClientURLs,
		"listen-peer-urls", c.listenPeer, "initial-advertise-peer-urls", c.PeerURLs)...)
}

// knownID returns this member's ID, or zero if the cluster has yet to assign it.
func (c *Server) knownID() uint64 {
	if c.Place.Member != 0 || c.Joins() {
		return c.Place.Member
	}
	return c.InitialIdentity().ID
}
