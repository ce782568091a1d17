package transport

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/wire"
)

// Stats is what the transport has counted since it started.
type Stats struct {
	Peers          []PeerStats // ascending by ID
	DroppedUnknown uint64      // packets to members that are no peers, or that gave no address
	Refused        uint64      // rejected connections
}

// PeerStats is one peer's part of Stats.
type PeerStats struct {
	ID          raft.NodeID
	Guest       bool      // SetPeer did not name it; it has said hello
	Address     string    // of a guest the one that it gave, which may be none
	Incarnation uint64    // as the peer last gave it; zero if it never did
	LaneStats             // of everything but snapshots
	Bulk        LaneStats // of snapshots
	LastContact time.Time // of its last handshake or keepalive response; zero if there was none
}

// LaneStats is what goes to and comes from a peer on the connections of one class.
type LaneStats struct {
	Connected bool   // packets can be written
	TLS       bool   // they are encrypted
	Breaks    uint64 // connections to it that broke, and attempts that failed
	Lost      uint64 // of them, connections that could be used before
	LastErr   error  // of the last break or attempt that failed; nil if there was none

	OutboxBytes   int    // waiting, or being written
	SentPackets   uint64 // written to the connection; not necessarily received
	SentBytes     uint64
	Writes        uint64
	DroppedFull   uint64 // packets dropped because the outbox was full
	DroppedLarge  uint64 // packets that no frame can hold
	DroppedBroken uint64 // packets that waited, or were being written, when the connection broke

	ReceivedPackets uint64
	ReceivedBytes   uint64
	Malformed       uint64 // connections from it that ended because of what it sent
}

// Refused returns the number of rejected connections.
func (t *Transport) Refused() uint64 { return t.refused.Load() }

// Stats returns the counters as they are now.
func (t *Transport) Stats() Stats {
	s := Stats{DroppedUnknown: t.droppedUnknown.Load(), Refused: t.Refused()}
	for _, p := range *t.peers.Load() {
		s.Peers = append(s.Peers, p.stats())
	}
	slices.SortFunc(s.Peers, func(a, b PeerStats) int { return cmp.Compare(a.ID, b.ID) })
	return s
}

func (p *peer) noteContact() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lastContact = time.Now()
}

func (p *peer) stats() PeerStats {
	p.mu.Lock()
	defer p.mu.Unlock()
	return PeerStats{
		ID:          p.id,
		Guest:       p.guest,
		Address:     p.address,
		Incarnation: p.incarnation,
		LaneStats:   p.lanes[wire.Main].stats(),
		Bulk:        p.lanes[wire.Bulk].stats(),
		LastContact: p.lastContact,
	}
}

// stats is called with the peer's mutex held.
func (l *lane) stats() LaneStats {
	count, held := l.out.counts()
	return LaneStats{
		Connected:       l.connected,
		TLS:             l.connected && isSecure(l.conn),
		Breaks:          l.breaks,
		Lost:            l.lost,
		LastErr:         l.lastErr,
		OutboxBytes:     held,
		SentPackets:     count.sentPackets,
		SentBytes:       count.sentBytes,
		Writes:          count.writes,
		DroppedFull:     count.droppedFull,
		DroppedLarge:    count.droppedLarge,
		DroppedBroken:   count.droppedBroken,
		ReceivedPackets: l.receivedPackets.Load(),
		ReceivedBytes:   l.receivedBytes.Load(),
		Malformed:       l.malformed.Load(),
	}
}
