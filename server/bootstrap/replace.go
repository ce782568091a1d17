package bootstrap

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/stamp"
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
	attempt, reject := context.WithCancelCause(datadir.ForServer(ctx))
	defer reject(nil)
	attempt, cancel := context.WithTimeout(attempt, replacePatience)
	defer cancel()
	config := s.peerConfig()
	config.Seek = func(ctx context.Context) []string { return s.confirmingPeers(ctx, reject) }
	switch failed := balsa.Replace(attempt, config); {
	case failed == nil:
		return server.Open(ctx, s.Server)
	case errors.As(context.Cause(attempt), new(*Error)):
		return nil, context.Cause(attempt)
	case errors.Is(failed, balsa.ErrNoLeader): // it has no peers
		return nil, s.explain(err)
	case errors.Is(failed, context.DeadlineExceeded) && ctx.Err() == nil:
		return nil, errRetry
	default:
		return nil, failed
	}
}

// confirmingPeers is seek, but returns no peer until one lists the member to replace at this server's URL. The ID may
// be from a copy of another member's directory: a clone would evict that member at its next reboot.
func (s *starter) confirmingPeers(ctx context.Context, reject func(error)) []string {
	all := s.seek(ctx)
	if len(s.PeerURLs) == 0 {
		return all
	}
	answers := slices.DeleteFunc(s.ask(ctx, all, askTimeout), func(a answer) bool {
		return a.err != nil || a.place.Cluster != s.Server.Join || a.place.Version == 0
	})
	known, ok := newest(answers)
	if !ok {
		return nil
	}
	if uint64(known.place.Member) != s.Server.ID {
		reject(failure(FolderLost, "%s is an outdated copy of the data directory of member %x, but the cluster does "+
			"not list that member at the peer URL of this server, %s at %s. It was not replaced. If this is that "+
			"member, advertise its URL, or run \"balsa members update\". Otherwise move the directory aside, and "+
			"start this server again", s.Server.Dir, s.Server.ID, s.Server.Name, s.firstURL()))
		return nil
	}
	return all
}

// peerConfig is what balsa.Replace needs of the server's configuration.
func (s *starter) peerConfig() balsa.Config {
	c := s.Server
	config := balsa.Config{
		Dir: c.Dir, ID: balsa.NodeID(c.ID), Join: c.Join, TLS: c.PeerTLS, Logger: s.log,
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
	interrupted := errors.Is(err, balsa.ErrReplaced) && !errors.Is(err, balsa.ErrCorrupt) &&
		!errors.As(err, new(*Error)) && !errors.As(err, new(*stamp.RevertedError))
	if !interrupted && !errors.Is(err, balsa.ErrBegunTwice) {
		return err
	}
	return &Error{Reason: FolderLost, cause: err, text: err.Error()}
}
