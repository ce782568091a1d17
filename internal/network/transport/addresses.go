package transport

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A peer can restart at a different address than the one given to SetPeer, and may be the only member that knows it. So
// a peer has several candidate addresses: SetPeer's, the one in its newest hello, those in Config.KnownAddresses, and
// those found by discovery (see seek). They are dialed in turn until this peer responds. A wrong address costs only one
// attempt, because the hello names the intended member, and every other member rejects it.

// otherAddressesMax bounds a peer's addresses other than SetPeer's. The oldest is evicted.
const otherAddressesMax = 8

// AnyPort reports whether address asks for an ephemeral port (port 0).
func AnyPort(address string) bool { return strings.HasSuffix(address, ":0") && !IsSocket(address) }

// dialAddresses returns the peer's candidate addresses, likeliest first, and a counter that grows with each change of
// SetPeer's address: a dial that started before such a change is stale.
func (p *peer) dialAddresses() (all []string, moves int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, candidate := range append([]string{p.address}, p.others...) {
		// A member with an ephemeral port is listed with port 0 until it advertises the real one.
		if candidate != "" && !AnyPort(candidate) && !slices.Contains(all, candidate) {
			all = append(all, candidate)
		}
	}
	return all, p.moves
}

// hasDialAddress reports whether the peer has any address. The caller holds the mutex, if the peer is already shared.
func (p *peer) hasDialAddress() bool { return p.address != "" || len(p.others) > 0 }

// hasMoved reports whether SetPeer has changed the address since dialAddresses returned moves.
func (p *peer) hasMoved(moves int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.moves != moves
}

// addAddress records a candidate address for the peer. A new one triggers an immediate connection attempt. The caller
// holds the mutex.
func (p *peer) addAddress(address string) {
	if address == "" {
		return
	}
	known := address == p.address || slices.Contains(p.others, address)
	p.others = slices.DeleteFunc(p.others, func(other string) bool { return other == address })
	p.others = slices.Insert(p.others, 0, address)
	p.others = p.others[:min(len(p.others), otherAddressesMax)]
	if known {
		return
	}
	for i := range p.lanes {
		if !p.lanes[i].connected {
			p.lanes[i].skipBackoff()
		}
	}
}

// ConnectedAt returns the address at which each peer is connected. SetPeer's address is dialed first, so any other
// address means that the peer is unreachable at its configured one.
func (t *Transport) ConnectedAt() map[raft.NodeID]string {
	all := map[raft.NodeID]string{}
	for id, p := range *t.peers.Load() {
		if address := p.connectedAt(); address != "" {
			all[id] = address
		}
	}
	return all
}

// connectedAt returns the address at which the peer was dialed, or "" if there is no connection.
func (p *peer) connectedAt() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if main := &p.lanes[wire.Main]; main.connected {
		return main.address
	}
	return ""
}
