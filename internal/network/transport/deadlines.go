package transport

import (
	"context"
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/network/rtt"
	"github.com/balsa-raft/balsa/raft"
)

// The deadlines on a LAN. Config.RTT extends them.
const (
	dialTimeoutMin      = 2 * time.Second
	handshakeTimeoutMin = 2 * time.Second
	idleTimeoutMin      = 5 * time.Second
)

// HandshakeTimeouts returns how long an accepted connection may take for its first bytes, and for its handshake. A peer
// sends at once, so a silent connection does not get the time that a handshake needs on a slow link.
func HandshakeTimeouts(e rtt.Estimate) (firstBytes, handshake time.Duration) {
	return e.Timeout(handshakeTimeoutMin, 1), e.Timeout(handshakeTimeoutMin, rtt.Handshake)
}

// withDialTimeout gives up on a host that is down before the whole handshake would. TCP doubles the pause between its
// attempts, so one long dial would find a host late that has come back.
func (n network) withDialTimeout(timeout time.Duration) network {
	dial := n.dial
	n.dial = func(ctx context.Context, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		return dial(ctx, address)
	}
	return n
}

// measuredFactorMax bounds a measured round trip, as a multiple of Config.RTT. A longer one is a stall of the peer.
const measuredFactorMax = 4

// RTT returns the latest round trip to a peer, also while it reconnects. It is zero for one that has been silent for
// Config.IdleTimeout.
func (t *Transport) RTT(to raft.NodeID) rtt.Estimate {
	p := (*t.peers.Load())[to]
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if time.Since(p.lastContact) > t.config.IdleTimeout {
		return 0
	}
	return min(rtt.Estimate(p.lastRoundTrip.Load()), measuredFactorMax*t.config.RTT)
}

// streamTimeout bounds the opening of a peer stream, which takes one round trip more than a handshake. With peer keys
// inside TLS, that would exceed Config.HandshakeTimeout on the longest link that the default timers allow.
func streamTimeout(p *peer) time.Duration {
	return p.t.RTT(p.id).Timeout(p.t.config.HandshakeTimeout, rtt.Query)
}
