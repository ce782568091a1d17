package transport

import (
	"slices"
	"strings"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// A peer can come back at another address than SetPeer named, and then nobody but the peer may know of it. So a peer
// has several candidate addresses: SetPeer's address, the one in its newest hello, those of Config.Places, and those at
// which it was found (see seek). They are dialed in turn until one responds as this peer. A wrong one costs an attempt
// and no more, because the hello names the member that it is meant for, and every other member rejects it.

// otherAddressesMax bounds a peer's addresses other than SetPeer's. The oldest is evicted.
const otherAddressesMax = 8

// AnyPort reports whether a member that listens at address takes any port that is free.
func AnyPort(address string) bool { return strings.HasSuffix(address, ":0") && !IsSocket(address) }

// dialAddresses returns the peer's candidate addresses, likeliest first, and a counter that grows with each change of
// SetPeer's address: a dial that started before such a change is stale.
func (p *peer) dialAddresses() (all []string, moves int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, candidate := range append([]string{p.address}, p.others...) {
		// A member that takes any port is at port 0 until it has said which one it has.
		if candidate != "" && !AnyPort(candidate) && !slices.Contains(all, candidate) {
			all = append(all, candidate)
		}
	}
	return all, p.moves
}

// hasDialAddress reports whether the peer has any address. The caller holds the mutex, if the peer is already shared.
func (p *peer) hasDialAddress() bool { return p.address != "" || len(p.others) > 0 }

// hasMoved reports whether SetPeer has named another address since there were so many moves.
func (p *peer) hasMoved(moves int) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.moves != moves
}

// mayBeAt takes in that the peer may be reached at address. If it is news, the next attempt to connect is made at once.
// The caller holds the mutex.
func (p *peer) mayBeAt(address string) {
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
			p.lanes[i].hurry()
		}
	}
}

// ConnectedAt returns where each peer is reached now. SetPeer's address is dialled first: a peer that is reached at
// another one is not reached where it should be.
func (t *Transport) ConnectedAt() map[raft.NodeID]string {
	all := map[raft.NodeID]string{}
	for id, p := range *t.peers.Load() {
		if address := p.connectedAt(); address != "" {
			all[id] = address
		}
	}
	return all
}

// connectedAt is the address at which the peer was dialled, empty if there is no connection.
func (p *peer) connectedAt() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if main := &p.lanes[wire.Main]; main.connected {
		return main.at
	}
	return ""
}
