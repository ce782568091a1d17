package transport

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// peer is another member: one added with SetPeer, a guest, or a removed one whose outbox is being drained.
type peer struct {
	t      *Transport
	id     raft.NodeID
	ctx    context.Context // ends when the peer is removed or the transport closes
	cancel context.CancelFunc
	lanes  [laneCount]lane // see laneClasses

	activeAt atomic.Int64 // the transport's uptime when data last arrived or an inbound connection closed
	release  atomic.Pointer[checkedRelease]

	mu          sync.Mutex
	guest       bool     // changes once, to false
	leaving     bool     // changes once, to true
	address     string   // from SetPeer, or advertised by a guest; empty if a guest advertised none
	moves       int      // how often address has changed
	others      []string // alternative addresses, newest first
	incarnation uint64   // as last reported by the peer
	lastContact time.Time

	peerStreams map[*Stream]struct{} // the open streams; nil until there is one

	lastRoundTrip atomic.Int64 // see Transport.RTT; it needs no mutex
}

func newPeer(t *Transport, id raft.NodeID, address string, guest bool, receiving *receiveLocks) *peer {
	p := &peer{t: t, id: id, address: address, guest: guest, others: slices.Clone(t.config.KnownAddresses[id])}
	p.ctx, p.cancel = context.WithCancel(t.ctx)
	for i := range p.lanes {
		p.lanes[i].init(p, laneClasses[i], receiving.lanes[i])
	}
	return p
}

// start starts the peer's goroutines.
func (p *peer) start() {
	for i := range p.lanes {
		p.t.running.Go(p.lanes[i].run)
	}
	if p.guest {
		p.t.running.Go(p.expireWhenIdle)
	}
}

// stop signals the peer's goroutines to exit, without waiting for them.
func (p *peer) stop() {
	p.cancel()
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.lanes {
		p.lanes[i].stop()
	}
	p.closeStreams(func(*Stream) bool { return true })
}

// leave drains the peer's outboxes and then closes its connections. Until then its packets are still delivered.
func (p *peer) leave() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.leaving = true
	for i := range p.lanes {
		p.lanes[i].out.finish()
		p.lanes[i].skipBackoff()
	}
	p.t.running.Go(p.dropWhenDrained)
}

// configure makes p a configured peer at address. A guest stops being one.
func (p *peer) configure(address string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.guest {
		p.guest = false
		for i := range p.lanes {
			p.lanes[i].configure(false)
		}
	}
	p.moveTo(address)
}

// moveTo changes the address, and closes connections to other addresses. The caller holds the mutex.
func (p *peer) moveTo(address string) {
	if p.address == address {
		return
	}
	if !p.guest {
		p.addAddress(p.address) // it may still be there, and move later or never
	}
	p.address = address
	p.moves++
	for i := range p.lanes {
		l := &p.lanes[i]
		l.out.setOpen(p.hasDialAddress())
		if l.connected && l.address == address {
			continue // already connected to the new address, so no packets need to be lost
		}
		l.disconnect(errMoved)
		l.skipBackoff()
	}
}

// handleHello is called for each hello from the peer.
func (p *peer) handleHello(h wire.Hello) {
	p.markActive()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.incarnation = h.Incarnation
	if p.guest {
		p.moveTo(h.Address) // the hello is the only source of a guest's address
	} else {
		p.addAddress(h.Address)
	}
	for i := range p.lanes {
		p.lanes[i].handleHello(h)
	}
	// Streams to a previous process of the peer are dead, which TCP might not report for minutes.
	p.closeStreams(func(c *Stream) bool { return c.boot != h.Boot })
}

func (p *peer) markActive() { p.activeAt.Store(int64(p.t.uptime())) }
