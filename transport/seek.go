package transport

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Members can all come back at new addresses at once, as containers do, and be told a list of today's addresses that
// does not say whose each is. So while a peer cannot be reached this member asks at each of Config.Seek's addresses who
// is there, and dials the peer that it finds. A member that is found and is no peer is greeted all the same, once: it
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
		places := t.config.Seek(ctx)
		cancel()
		t.askAll(places[:min(len(places), seekMax)])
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

func (t *Transport) askAll(places []string) {
	var asked sync.WaitGroup
	for _, place := range places {
		asked.Go(func() { t.askAt(place) })
	}
	asked.Wait()
}

// askAt finds out which member is at a place, and lets it be reached there.
func (t *Transport) askAt(place string) {
	if place == t.config.Advertise || slices.Contains(t.ownAddresses(), place) {
		return
	}
	id := t.whoIsAt(place)
	if id == 0 || id == t.config.ID {
		return
	}
	if p := (*t.peers.Load())[id]; p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.mayBeAt(place)
		return
	}
	t.greetOnce(id, place)
}

func (t *Transport) ownAddresses() (all []string) {
	for _, l := range t.listeners {
		all = append(all, l.Addr().String())
	}
	return all
}

// whoIsAt returns the member of this cluster that answers at a place, zero if none does.
func (t *Transport) whoIsAt(place string) raft.NodeID {
	// A member that does not understand the first question may know itself by this address.
	for _, about := range []string{"", place} {
		ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
		a, err := t.net.ask(ctx, place, about)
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

// greetOnce says hello to a member, which learns from it where this one is, and no more.
func (t *Transport) greetOnce(id raft.NodeID, place string) {
	if t.vet(t.ctx, id, place, false) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(t.ctx, t.config.HandshakeTimeout)
	defer cancel()
	conn, err := t.net.dial(ctx, place)
	if err != nil {
		return
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	conn.SetDeadline(deadline)
	if _, err := conn.Write(wire.AppendHello(nil, t.hello(id, wire.Main))); err != nil {
		return
	}
	wire.ReadAnswer(conn) // a refusal is logged there, and there is nothing to be done about it here
}
