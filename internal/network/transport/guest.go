package transport

import (
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// A guest is a member that has sent a hello but was not added with SetPeer: its configuration is newer or older than
// this member's, or this member is new and has none. Raft must respond to it, so it is treated as a peer at its
// advertised address, with these differences:
//
//   - its connections, including those of class Main, are dialed on demand and closed when idle: otherwise two members
//     that are each other's guests would keep each other from ever expiring;
//   - it expires after IdleTimeout without an inbound connection or a peer stream;
//   - there are at most guestsMax, with a small outbox each;
//   - packets to it are dropped while it advertises no address.
//
// SetPeer turns a guest into a peer, but never the reverse: a removed peer is stopped, and its next hello creates a new
// guest.
const (
	guestsMax     = 64
	guestBytesMax = 4 << 20 // outbox limit of a guest's main lane
)

// acquireSender returns the peer that sent h, adding a guest if needed. It counts the connection until releaseSender.
func (t *Transport) acquireSender(h wire.Hello) (*peer, error) {
	t.mu.Lock()
	// A new guest would replace a removed peer that is still draining, and discard its last packets.
	for removed := t.leaving[h.From]; removed != nil && !t.closed; removed = t.leaving[h.From] {
		t.mu.Unlock()
		<-removed.ctx.Done()
		t.mu.Lock()
	}
	if t.closed {
		t.mu.Unlock()
		return nil, ErrClosed
	}
	p, evicted := (*t.peers.Load())[h.From], false
	known := p != nil
	if !known {
		p, evicted = t.addGuest(h)
	}
	p.handleHello(h)
	t.receiving[p.id].users++
	t.mu.Unlock()
	if !known {
		t.config.Logger.Info("accepted connection from a member that is not in the configuration",
			"member-id", h.From.Hex(), "address", h.Address)
	}
	if evicted {
		t.log.Warn("too many connections from members that are not in the configuration; closed the longest idle",
			"limit", guestsMax)
	}
	return p, nil
}

// addGuest adds the sender of h as a guest, and reports whether another guest was evicted. The caller holds the mutex.
func (t *Transport) addGuest(h wire.Hello) (p *peer, evicted bool) {
	oldest, n := t.oldestGuest()
	if n >= guestsMax {
		t.drop(oldest)
	}
	return t.add(h.From, h.Address, true), n >= guestsMax
}

// oldestGuest returns the least recently active guest and the number of guests. The caller holds the mutex.
func (t *Transport) oldestGuest() (oldest *peer, n int) {
	for _, p := range *t.peers.Load() {
		if p.isGuest() {
			n++
			if oldest == nil || p.activeAt.Load() < oldest.activeAt.Load() {
				oldest = p
			}
		}
	}
	return oldest, n
}

// expireGuest drops the guest p if it has been idle for long enough, and otherwise returns the time until it could
// expire. Zero means that no further check is needed.
func (t *Transport) expireGuest(p *peer) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	if p.ctx.Err() != nil || !p.isGuest() {
		return 0
	}
	left := p.idleLeft()
	if left <= 0 {
		t.drop(p)
		return 0
	}
	return left
}

// idleLeft returns the time until a guest expires if it opens no new connection.
func (p *peer) idleLeft() time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.t.config.IdleTimeout
	if len(p.peerStreams) > 0 {
		return idle
	}
	for i := range p.lanes {
		if p.lanes[i].in != nil {
			return idle
		}
	}
	return idle - (p.t.uptime() - time.Duration(p.activeAt.Load()))
}

func (p *peer) isGuest() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.guest
}

// releaseSender stops counting a connection from the member id.
func (t *Transport) releaseSender(id raft.NodeID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.unrefReceiveLocks(id)
}

// unrefReceiveLocks drops a connection's or peer's reference to the receiveLocks of the member id. With no references
// left, no packets are being delivered, so the entry is deleted: senders with ever-changing IDs must not leak memory.
// The caller holds the mutex.
func (t *Transport) unrefReceiveLocks(id raft.NodeID) {
	r := t.receiving[id]
	r.users--
	if r.users == 0 {
		delete(t.receiving, id)
	}
}
