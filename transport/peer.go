package transport

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// peer is another member. SetPeer has named it, or it is a guest, or it was removed and is about to end.
type peer struct {
	t      *Transport
	id     raft.NodeID
	ctx    context.Context // ends when the peer is removed or the transport closes
	cancel context.CancelFunc
	lanes  [wire.Classes]lane // by class

	heardAt atomic.Int64 // the transport's uptime when something came from it, or a connection from it ended

	mu          sync.Mutex
	guest       bool     // changes once, to false
	leaving     bool     // changes once, to true
	address     string   // SetPeer's, or a guest's own; empty: of a guest that gave none
	moves       int      // how often address has changed
	others      []string // alternative addresses, newest first
	incarnation uint64   // as the peer last gave it
	lastContact time.Time

	peerStreams map[*peerStream]struct{} // the open streams; nil until there is one
}

func newPeer(t *Transport, id raft.NodeID, address string, guest bool, receiving *turns) *peer {
	p := &peer{t: t, id: id, address: address, guest: guest, others: slices.Clone(t.config.Places[id])}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	for i := range p.lanes {
		p.lanes[i].init(p, wire.Class(i), receiving.lanes[i])
	}
	return p
}

// start starts the peer's goroutines.
func (p *peer) start() {
	for i := range p.lanes {
		p.t.running.Go(p.lanes[i].run)
	}
	if p.guest {
		p.t.running.Go(p.attend)
	}
}

// stop ends them, soon.
func (p *peer) stop() {
	p.cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.lanes {
		p.lanes[i].stop()
	}
	p.hangUp(func(*peerStream) bool { return true })
}

// leave lets what waits for the peer be written, and ends its connections then. What it sends until then is handed on.
func (p *peer) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaving = true
	for i := range p.lanes {
		p.lanes[i].out.finish()
		p.lanes[i].hurry()
	}
	p.t.running.Go(p.depart)
}

// settle makes the peer one of the configuration, at that address.
func (p *peer) settle(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.guest {
		p.guest = false
		for i := range p.lanes {
			p.lanes[i].serve(false)
		}
	}
	p.moveTo(address)
}

// moveTo changes the address. Connections to others end. The caller holds the mutex.
func (p *peer) moveTo(address string) {
	if p.address == address {
		return
	}
	if !p.guest {
		p.mayBeAt(p.address) // it may be there yet, and come to the new address later, or never
	}
	p.address = address
	p.moves++
	for i := range p.lanes {
		l := &p.lanes[i]
		l.out.open(p.hasDialAddress())
		if l.connected && l.at == address {
			continue // the configuration has followed the peer, and nothing need be sent again
		}
		l.breakOff(errMoved)
		l.hurry()
	}
}

// heard is called with each hello of the peer itself.
func (p *peer) heard(h wire.Hello) {
	p.heardNow()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.incarnation = h.Incarnation
	if p.guest {
		p.moveTo(h.Address) // nobody else knows it
	} else {
		p.mayBeAt(h.Address)
	}
	for i := range p.lanes {
		p.lanes[i].heard(h)
	}
	// Those with another process of the peer lead nowhere, which TCP might not say for minutes.
	p.hangUp(func(c *peerStream) bool { return c.boot != h.Boot })
}

func (p *peer) heardNow() { p.heardAt.Store(int64(p.t.uptime())) }
