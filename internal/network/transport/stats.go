package transport

import (
	"cmp"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Stats holds the transport's counters since it started.
type Stats struct {
	Peers          []PeerStats // ascending by ID
	DroppedUnknown uint64      // packets to unknown members, or to members without an address
	Rejected       uint64      // rejected connections
}

// PeerStats is one peer's part of Stats.
type PeerStats struct {
	ID          raft.NodeID
	Guest       bool      // it has sent a hello, but was not added with SetPeer
	Address     string    // for a guest, its advertised address, which may be empty
	Incarnation uint64    // as last reported by the peer; zero if unknown
	LaneStats             // all traffic except snapshots
	Bulk        LaneStats // snapshot traffic
	LastContact time.Time // time of its last handshake or keepalive response; zero if there was none
}

// LaneStats describes the traffic to and from a peer on the connections of one class.
type LaneStats struct {
	Connected bool   // packets can be written
	TLS       bool   // they are encrypted
	Breaks    uint64 // broken outbound connections and failed attempts
	Lost      uint64 // the Breaks of established connections
	LastErr   error  // cause of the last break or failed attempt; nil if there was none

	OutboxBytes   int    // queued or being written
	SentPackets   uint64 // written to the connection; not necessarily received
	SentBytes     uint64
	Writes        uint64
	DroppedFull   uint64 // packets dropped because the outbox was full
	DroppedLarge  uint64 // packets dropped because they exceed the maximum frame size
	DroppedBroken uint64 // packets that were queued or being written when the connection broke

	ReceivedPackets uint64
	ReceivedBytes   uint64
	Malformed       uint64 // inbound connections closed because of malformed data
}

// RejectedCount returns the number of rejected connections.
func (t *Transport) RejectedCount() uint64 { return t.rejected.Load() }

// Stats returns the current counters.
func (t *Transport) Stats() Stats {
	s := Stats{DroppedUnknown: t.droppedUnknown.Load(), Rejected: t.RejectedCount()}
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
	main, control := p.lanes[wire.Main].stats(), p.lanes[controlLane].stats()
	main.SentBytes += control.SentBytes
	main.ReceivedBytes += control.ReceivedBytes
	main.Malformed += control.Malformed
	return PeerStats{
		ID:          p.id,
		Guest:       p.guest,
		Address:     p.address,
		Incarnation: p.incarnation,
		LaneStats:   main,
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
