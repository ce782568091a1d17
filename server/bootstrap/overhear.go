package bootstrap

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/standby"
	"github.com/balsa-raft/balsa/transport"
	"github.com/balsa-raft/balsa/wire"
)

// If a cluster was bootstrapped with one member and has grown since, the settings of that member name no peer. With an
// empty data directory it would bootstrap a second cluster with the same ID, and acknowledge writes that no other
// member has. But its previous peers keep dialing it. So before it bootstraps, it listens for them (ADR 32).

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
func (c Config) previousPeerWait() (wait time.Duration) {
	if c.Server.UnsafeNoFsync || transport.AnyPort(c.Server.ListenPeer) {
		return 0
	}
	for _, address := range addressesOf(c.PeerURLs) {
		host, _, _ := net.SplitHostPort(address)
		switch {
		case transport.AnyPort(address) || net.ParseIP(host).IsUnspecified(): // no peer was given this address
		case endpoint.IsLocal(address):
			wait = peerWaitLocal
		default:
			return peerWait
		}
	}
	return wait
}

// listenForPeers listens for a member of the cluster that this server is about to bootstrap.
func (s *starter) listenForPeers(ctx context.Context) response {
	wait, config := s.previousPeerWait(), s.Server
	if config.PeerTLS != nil {
		config.PeerTLS = new(*config.PeerTLS)
		config.PeerTLS.OrClear = true // a member that has no TLS yet is a member, too
	}
	port := standby.New(ctx, config, nil)
	if s.step.Settings.WasMember { // it does not bootstrap, and listens while it waits
		port, wait = s.standby, 0
	} else if wait == 0 || port.ServePeers(port.Reject) != nil { // server.Open reports the error
		return response{peers: startup.None}
	} else {
		s.log.Info("about to bootstrap a new cluster; first listening for an existing cluster that has this member",
			"for", wait.String())
	}
	isPreviousPeer := func(h wire.Hello) bool {
		return s.isOwnCluster(h.ClusterID) && uint64(h.To) == s.Server.ID && h.From != h.To
	}
	step := time.NewTicker(peerWaitStep)
	defer step.Stop()
	for ; wait > 0 && ctx.Err() == nil && !slices.ContainsFunc(port.Callers(), isPreviousPeer); wait -= peerWaitStep {
		<-step.C
	}
	if !s.step.Settings.WasMember {
		port.Close() // waits for the handshakes, or a slow one would hide a peer that dialed in time
	}
	for _, h := range port.Callers() {
		if isPreviousPeer(h) {
			r := s.listed(h.ClusterID, s.Server.ID, true)
			r.responded = []string{h.Address}
			return r
		}
	}
	return response{peers: startup.None}
}
