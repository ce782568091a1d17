package starter

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/server/config/settings"
)

// The members of a cluster may all be others than its initial ones: it has grown from one member, or its voters have
// moved to another site. Initial members with empty data directories then find no peer in their settings. They would
// bootstrap a second cluster with the same ID, and acknowledge writes that no other member has. But their previous
// peers keep dialing them. So before a server bootstraps, it listens for those (ADR 49).

const (
	// peerWait is longer than the peers' backoff between two dials, also after a host has been down.
	peerWait = 2200 * time.Millisecond
	// peerWaitLocal covers two dials of a peer on the same host: see redialInterval in package transport.
	peerWaitLocal = 100 * time.Millisecond
	// peerWaitStep is the unit in which the wait is counted. A stall of the host or the cgroup counts as one step:
	// otherwise it could use up the wait while no peer runs either.
	peerWaitStep = 10 * time.Millisecond
)

// previousPeerWait returns how long this server listens for previous peers. It depends on the peer URLs, because those
// are what peers dial: a server that listens on 0.0.0.0 or behind a proxy may be reached from anywhere.
func (s *starter) previousPeerWait() (wait time.Duration) {
	if s.UnsafeNoFsync || transport.AnyPort(s.ListenPeer) {
		return 0
	}
	for _, address := range addressesOf(s.PeerURLs) {
		host, _, _ := net.SplitHostPort(address)
		switch {
		case transport.AnyPort(address) || net.ParseIP(host).IsUnspecified(): // no peer was given this address
		case endpoint.IsLocal(address):
			wait = peerWaitLocal
		default:
			return s.RTT().Timeout(peerWait, rtt.Query)
		}
	}
	return wait
}

// listenForPeers listens for a member of the cluster that this server is about to bootstrap.
func (s *starter) listenForPeers(ctx context.Context) response {
	wait, port := s.previousPeerWait(), s.ports.NewWaiter(ctx)
	port.AcceptPlaintext() // a member that has no TLS yet is a member, too
	isWaiting := s.step.Settings.WasMember || !s.bootstrap.since.IsZero()
	if isWaiting { // the peer port is open between the queries
		port, wait = s.waiter, 0
	} else if wait == 0 || port.ServePeers(port.Reject) != nil { // opening the node reports the error
		return response{peers: startup.None}
	} else {
		s.Logger.Info("about to bootstrap a new cluster; first listening for an existing cluster that has this member",
			"for", wait.String())
	}
	hasHeardPeer := func() bool { return slices.ContainsFunc(port.Callers(), s.isPreviousPeer) }
	step := time.NewTicker(peerWaitStep)
	defer step.Stop()
	for ; wait > 0 && ctx.Err() == nil && !hasHeardPeer(); wait -= peerWaitStep {
		<-step.C
	}
	if !isWaiting {
		port.ClosePeers() // waits for the handshakes, or a slow one would hide a peer that dialed in time
	}
	callers := port.Callers()
	if i := slices.IndexFunc(callers, s.isPreviousPeer); i >= 0 {
		return s.askPreviousPeer(ctx, callers[i])
	}
	return response{peers: startup.None}
}

// isPreviousPeer reports whether a hello is from a member that was added to this server's cluster after its bootstrap,
// or from a cluster that was recovered from it.
func (s *starter) isPreviousPeer(h wire.Hello) bool {
	isSender := func(m settings.Member) bool { return m.ID == uint64(h.From) }
	isInitialMember := h.From == h.To || slices.ContainsFunc(s.Members, isSender)
	isRelated := s.isOwnCluster(h.ClusterID) || isSameOrRecovered(h.ClusterID, s.Cluster())
	return isRelated && !isInitialMember
}

// askPreviousPeer returns how the cluster of a previous peer lists this server.
func (s *starter) askPreviousPeer(ctx context.Context, h wire.Hello) response {
	isForThisMember := s.isOwnCluster(h.ClusterID) && uint64(h.To) == s.ID
	// One of several initial members may be starting late, for the first time. A sole one has certainly run.
	if !isForThisMember || len(s.others()) > 0 {
		if r := s.compareInitial(s.askAt(ctx, []string{h.Address}, s.askTimeout())); r.peers != startup.Silent {
			return r
		}
	}
	if !isForThisMember {
		return response{peers: startup.None}
	}
	r := s.listed(h.ClusterID, s.ID, true)
	r.responded = []string{h.Address}
	return r
}
