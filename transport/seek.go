package transport

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Members can all come back at new addresses at once, as containers do, and be given a list of today's addresses that
// does not say whose each is. So while a peer cannot be reached this member asks at each of Config.Seek's addresses who
// is there, and dials the peer that it finds. A member that is found and is not a peer still gets one handshake: it
// may be waiting for this one at an old address, as a leader does for a member that it has just added.

const (
	seekPauseMin  = 100 * time.Millisecond
	seekPauseIdle = time.Second     // while every peer is reached
	seekPauseMax  = 5 * time.Second // the backoff stops growing here
	// seekMax bounds the addresses that are asked at once.
	seekMax = 64
)

// seek looks for peers that cannot be reached, until the transport closes.
func (t *Transport) seek() {
	pause := seekPauseMin
	for {
		select {
		case <-time.After(pause):
		case <-t.ctx.Done():
			return
		}
		if t.isUnbound() || !t.missesPeers() {
			pause = seekPauseIdle
			continue
		}
		ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
		addresses := t.config.Seek(ctx)
		cancel()
		t.askAll(addresses[:min(len(addresses), seekMax)])
		pause = min(2*pause, seekPauseMax)
	}
}

// missesPeers reports whether a peer cannot be reached, or there is none, as with a member that knows nobody yet.
func (t *Transport) missesPeers() bool {
	named := 0
	for _, p := range *t.peers.Load() {
		if p.isGuest() {
			continue
		}
		named++
		if !p.isConnected() {
			return true
		}
	}
	return named == 0
}

func (p *peer) isConnected() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.lanes[wire.Main].connected
}

func (t *Transport) askAll(addresses []string) {
	var asked sync.WaitGroup
	for _, address := range addresses {
		asked.Go(func() { t.askAt(address) })
	}
	asked.Wait()
}

// askAt identifies the member at an address, and records the address for it.
func (t *Transport) askAt(address string) {
	if address == t.config.Advertise || slices.Contains(t.ownAddresses(), address) {
		return
	}
	id := t.whoIsAt(address)
	if id == 0 || id == t.config.ID {
		return
	}
	if p := (*t.peers.Load())[id]; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mayBeAt(address)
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

// whoIsAt returns the member of this cluster that responds at an address, zero if none does.
func (t *Transport) whoIsAt(address string) raft.NodeID {
	// A member that does not understand the first question may know itself by this address.
	for _, about := range []string{"", address} {
		ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
		a, err := t.net.ask(ctx, address, about)
		cancel()
		if err != nil || a.Verdict != wire.Told || a.ClusterID != t.cluster.Load() {
			return 0
		}
		if a.Member != 0 {
			return a.Member
		}
	}
	return 0
}

// handshakeOnce sends a member a hello, only so that it learns this member's address.
func (t *Transport) handshakeOnce(id raft.NodeID, address string) {
	if t.vet(t.ctx, id, address, false) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
	defer cancel()
	conn, err := t.net.dial(ctx, address)
	if err != nil {
		return
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	if _, err := conn.Write(wire.AppendHello(nil, t.hello(id, wire.Main))); err != nil {
		return
	}
	wire.ReadAnswer(conn) // the other side logs a rejection; there is nothing to do here
}
