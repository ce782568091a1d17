package transport

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/network/peerquery"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Peer discovery. All members can restart at new addresses at once, as containers do, with only a list of the current
// addresses that does not say which member has which. So while a peer is unreachable, this member queries each address
// from Config.Seek for its member ID, and dials the peers that it finds. A discovered member that is not a peer still
// gets one handshake: it may be dialing this member at an old address, as a leader does for a member that it has just
// added.

const (
	seekPauseMin  = 100 * time.Millisecond
	seekPauseIdle = time.Second     // while every peer is connected
	seekPauseMax  = 5 * time.Second // the backoff stops growing here
	// seekMax bounds the addresses that are queried concurrently.
	seekMax = 64
)

// seek discovers the addresses of unreachable peers until the transport closes.
func (t *Transport) seek() {
	pause := seekPauseMin
	for {
		if !wakeup.Sleep(t.ctx, pause) {
			return
		}
		if t.isUnbound() || !t.needsDiscovery() {
			pause = seekPauseIdle
			continue
		}
		ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
		addresses := t.config.Seek(ctx)
		cancel()
		t.probeAll(addresses[:min(len(addresses), seekMax)])
		pause = min(2*pause, seekPauseMax)
	}
}

// needsDiscovery reports whether a configured peer is unreachable, or there are no configured peers yet.
func (t *Transport) needsDiscovery() bool {
	configured := 0
	for _, p := range *t.peers.Load() {
		if p.isGuest() {
			continue
		}
		configured++
		if !p.isConnected() {
			return true
		}
	}
	return configured == 0
}

func (p *peer) isConnected() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lanes[wire.Main].connected
}

func (t *Transport) probeAll(addresses []string) {
	var wg sync.WaitGroup
	for _, address := range addresses {
		wg.Go(func() { t.probe(address) })
	}
	wg.Wait()
}

// probe identifies the member at an address, and records the address for it.
func (t *Transport) probe(address string) {
	if address == t.config.Advertise || slices.Contains(t.ownAddresses(), address) {
		return
	}
	id := t.memberAt(address)
	if id == 0 || id == t.config.ID {
		return
	}
	if p := (*t.peers.Load())[id]; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.addAddress(address)
		return
	}
	t.handshakeOnce(id, address)
}

func (t *Transport) ownAddresses() (all []string) {
	for _, l := range t.listeners {
		all = append(all, l.Addr().String())
	}
	return all
}

// memberAt returns the member of this cluster that responds at an address, or zero.
func (t *Transport) memberAt(address string) raft.NodeID {
	found, err := peerquery.Peer(func(form string) (wire.HelloReply, error) {
		return t.askAnybody(t.ctx, address, form)
	}).Identify()
	if err != nil || found.Cluster != t.cluster.Load() {
		return 0
	}
	return found.Member
}

// handshakeOnce sends a member a hello, only so that it learns this member's address.
func (t *Transport) handshakeOnce(id raft.NodeID, address string) {
	if err := t.vet(t.ctx, id, address, false); err != nil {
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
	defer cancel()
	conn, err := t.net.dial(ctx, address)
	if err != nil {
		return
	}
	defer conn.Close()
	// With only a deadline, Close would wait for a member that does not respond.
	stop := context.AfterFunc(ctx, func() { conn.Close() })
	defer stop()
	t.exchange(conn, t.hello(id, wire.Main)) // the other side logs a rejection; there is nothing to do here
}
