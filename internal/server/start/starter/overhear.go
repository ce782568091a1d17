package starter

import (
	"context"
	"net"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/internal/network/transport"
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
	// Only "balsa dev" has Moved. It starts all members together, so none has been dialing.
	if s.Moved || s.UnsafeNoFsync || transport.AnyPort(s.ListenPeer) {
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

// listenForPeers returns when a witness has dialed, or none can be expected any more. Later surveys need no such wait,
// because the peer port is open between them.
func (s *starter) listenForPeers(ctx context.Context, own survey.Own) {
	wait, port := s.previousPeerWait(), s.ports.NewWaiter(ctx)
	port.AcceptPlaintext()                                // a member that has no TLS yet is a member, too
	if wait == 0 || port.ServePeers(port.Reject) != nil { // opening the node reports the error
		return
	}
	s.Logger.Info("about to bootstrap a new cluster; first listening for an existing cluster that has this member",
		"for", wait.String())
	step := time.NewTicker(peerWaitStep)
	defer step.Stop()
	for ; wait > 0 && ctx.Err() == nil && !slices.ContainsFunc(port.Callers(), own.IsWitness); wait -= peerWaitStep {
		<-step.C
	}
	port.ClosePeers() // waits for the handshakes, or a slow one would hide a peer that dialed in time
	s.waiter.AddCallers(port)
}
