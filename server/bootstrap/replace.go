package bootstrap

import (
	"context"
	"errors"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server"
)

// replacePatience is how long one attempt to replace the data directory lasts. The next one looks up this server
// again, because an operator may have changed the members or recovered the cluster meanwhile.
const replacePatience = 30 * time.Second

// errRetry makes Open start over.
var errRetry = errors.New("bootstrap: retry")

// open starts the server. With AutoReplace it first replaces a data directory that is lost or unusable.
func (s *starter) open(ctx context.Context) (running *server.Server, err error) {
	if err = s.findPlace(ctx); err == nil {
		running, err = server.Open(ctx, s.Server)
	}
	if !s.Server.AutoReplace || !errors.Is(err, balsa.ErrReplaced) || s.Server.ID == 0 {
		return running, s.explain(err)
	}
	if known := (*Error)(nil); !errors.As(err, &known) {
		s.log.Error("the data directory is unusable; replacing it", "error", err)
	}
	s.again = false
	s.belongTo(s.Server.Cluster(), s.Server.ID)
	attempt, cancel := context.WithTimeout(ctx, replacePatience)
	defer cancel()
	switch failed := balsa.Replace(attempt, s.peerConfig()); {
	case failed == nil:
		return server.Open(ctx, s.Server)
	case errors.Is(failed, balsa.ErrNoLeader): // it has no peers
		return nil, s.explain(err)
	case errors.Is(failed, context.DeadlineExceeded) && ctx.Err() == nil:
		return nil, errRetry
	default:
		return nil, failed
	}
}

// peerConfig is what balsa.Replace needs of the server's configuration.
func (s *starter) peerConfig() balsa.Config {
	c := s.Server
	config := balsa.Config{
		Dir: c.Dir, ID: balsa.NodeID(c.ID), Join: c.Join, Seek: s.seek, TLS: c.PeerTLS, Logger: s.log,
		Listen: c.ListenPeer, ListenAlso: c.ListenPeerAlso,
		HeartbeatInterval: c.HeartbeatInterval, ElectionTimeout: c.ElectionTimeout,
	}
	if len(s.PeerURLs) > 0 && s.undialable() == "" {
		config.Advertise = addressOf(s.PeerURLs[0])
	}
	return config
}

// lostIn is lostFolder for a server that has just learned which member it was.
func (s *starter) lostIn(cluster, id uint64) error {
	s.belongTo(cluster, id)
	return s.lostFolder(id)
}

// explain gives an error about the data directory the Reason that prevents a restart.
func (s *starter) explain(err error) error {
	if !errors.Is(err, balsa.ErrBegunTwice) {
		return err
	}
	return &Error{Reason: FolderLost, cause: err, text: err.Error()}
}
