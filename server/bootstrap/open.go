package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server"
	"github.com/balsa-raft/balsa/transport"
)

// starter finds out which member a server is.
type starter struct {
	Config
	log   *slog.Logger
	again bool // there was a data folder
}

// Open starts the server as the member that it is. It returns as soon as the member runs, which may be before
// there is a leader: see server.Server.Ready. If people can do something about an error, it is an *Error.
func Open(ctx context.Context, c Config) (*Member, error) {
	c, err := c.normal()
	if err != nil {
		return nil, err
	}
	if c.Server.Logger == nil {
		c.Server.Logger = slog.Default()
	}
	var s *starter
	var running *server.Server
	for err = errRetry; err == errRetry; {
		s = &starter{Config: c, log: c.Server.Logger}
		s.Server.PeerURLs, s.Server.Seek = c.PeerURLs, s.seek
		running, err = s.open(ctx)
	}
	if err != nil {
		return nil, s.adviseDiverged(s.explainRevert(err), nil)
	}
	if st := running.Status(); s.again && st.LastIndex == 0 && st.Term == 0 { // a migrated member has a term
		s.log.Warn("the data directory is still empty, and this member is waiting for its initial cluster to "+
			"bootstrap. If the initial members were given other addresses, that will never happen: stop this server, "+
			"delete the directory, and start it again", "data-dir", s.Server.Dir)
	}
	if s.again && len(s.Join) == 0 && len(running.Status().Members) == 1 && len(s.others()) > 0 {
		s.log.Warn("this server is the only member of its cluster, but --initial-cluster lists others",
			"advice", `if they should be one cluster, run "balsa doctor" with the endpoints of all of them`)
	}
	return newMember(s, running), nil
}

// findPlace makes s.Server the configuration of the member that this server is.
func (s *starter) findPlace(ctx context.Context) error {
	folder, id, err := balsa.FolderOwner(s.Server.Dir)
	switch {
	case err == nil:
		return s.goOn(ctx, folder, uint64(id))
	case s.Server.AutoReplace && errors.Is(err, balsa.ErrCorrupt) && len(s.PeerURLs) > 0:
		s.log.Error("failed to read this member's identity; asking its peers", "error", err)
	case !errors.Is(err, fs.ErrNotExist):
		return err
	case len(s.PeerURLs) == 0:
		return invalid("%s is not a data directory yet, and a new member needs an address to advertise to its peers: "+
			"set Config.PeerURLs", s.Server.Dir)
	}
	if err := s.lookFirst(); err != nil {
		return err
	}
	switch {
	case len(s.Join) > 0:
		return s.patiently(ctx, s.joinByClient)
	case s.Existing:
		return s.patiently(ctx, s.joinByPeers)
	}
	return s.begin(ctx)
}

// lookFirst finds what would keep the server from starting, before the cluster is told about it.
func (s *starter) lookFirst() error {
	c := &s.Server
	if err := c.CanListen(); err != nil {
		return err
	}
	for _, address := range append([]string{c.ListenPeer}, c.ListenPeerAlso...) {
		l, err := transport.ListenAt(transport.SplitAddress(address))
		if err != nil {
			return fmt.Errorf("cannot listen on %s: %w", address, err)
		}
		l.Close()
	}
	return probeFolder(c.Dir)
}

// probeFolder fails if no data can be written to the folder. It leaves the folder as it was, there or not.
func probeFolder(dir string) error {
	if _, err := os.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		defer os.Remove(dir)
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return err
	}
	probe := filepath.Join(dir, "probe")
	if err := os.WriteFile(probe, []byte("Balsa looks whether it may write here"), 0o600); err != nil {
		return err
	}
	return os.Remove(probe)
}

// goOn starts with the data folder that is there.
func (s *starter) goOn(ctx context.Context, folder, id uint64) error {
	s.again = true
	if len(s.Join) > 0 {
		if err := s.checkJoined(ctx, folder, id); err != nil {
			return err
		}
	}
	if members, self := s.Members(); self == id {
		first := s.Server
		first.Members, first.ClusterID = members, server.ClusterID(idsOf(members))
		if first.Cluster() == folder {
			// If the cluster has not begun yet, only these settings say who the members are.
			s.Server.Members, s.Server.ClusterID, s.Server.ID = first.Members, first.ClusterID, id
			return nil
		}
	}
	s.log.Info("the data directory determines this member's identity; the cluster flags are used only to find "+
		"its peers",
		"member-id", hex(id), "cluster-id", hex(folder))
	s.belongTo(folder, id)
	return nil
}

// belongTo makes the configuration that of a member of an existing cluster.
func (s *starter) belongTo(cluster, id uint64) {
	s.Server.Members, s.Server.ClusterID = nil, 0
	s.Server.Join, s.Server.ID = cluster, id
}

// begin lets a new cluster begin, unless it exists already, or this server has lost the data that it had in it.
func (s *starter) begin(ctx context.Context) error {
	if err := s.Check(); err != nil {
		return invalid("the initial cluster %v", err)
	}
	members, self := s.Members()
	s.Server.Members, s.Server.ClusterID, s.Server.ID = members, server.ClusterID(idsOf(members)), self
	if len(s.others()) == 0 {
		return s.overhear(ctx)
	}
	known, ok := newest(s.ask(ctx, s.others(), askTimeout))
	switch {
	case !ok: // most likely they have not started yet
		return nil
	case known.place.Cluster == s.Server.ClusterID && known.place.Incarnation != 0: // see isOwnCluster
		return s.lostIn(known.place.Cluster, uint64(known.place.Member))
	case s.Server.AutoReplace && uint64(known.place.Member) == self && known.place.Incarnation != 0:
		return s.lostIn(known.place.Cluster, self) // a restored cluster has another ID, but the same members
	case known.place.Cluster != s.Server.Cluster() && known.place.Version == 0:
		return invalid("the member at %s was started with a different member list or token, and its cluster has not "+
			"bootstrapped: give all initial members exactly the same --initial-cluster and --initial-cluster-token",
			known.peer)
	case known.place.Cluster != s.Server.Cluster():
		return invalid("the member at %s already belongs to cluster %x, but these settings bootstrap a different "+
			"one: to add this server to that cluster, use --join, or add it with \"balsa members add\" and set "+
			"--initial-cluster-state existing; to bootstrap a new one, first stop all members of the old one, then "+
			"start the new ones with the same --initial-cluster and --initial-cluster-token, and empty data "+
			"directories",
			known.peer, known.place.Cluster)
	case known.place.Incarnation != 0:
		return s.lostIn(known.place.Cluster, uint64(known.place.Member))
	case known.place.Version > 0 && uint64(known.place.Member) != self:
		return s.notAMember(uint64(known.place.Member))
	}
	return nil
}

// isOwnCluster reports whether these settings have bootstrapped a cluster: with Balsa, or with etcd before a migration.
func (s *starter) isOwnCluster(id uint64) bool {
	return id == s.Server.Cluster() || id == s.Server.ClusterID
}

func idsOf(members []server.Member) (ids []uint64) {
	for _, m := range members {
		ids = append(ids, m.ID)
	}
	return ids
}

func hex(id uint64) string { return fmt.Sprintf("%x", id) }
