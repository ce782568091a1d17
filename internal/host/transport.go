package host

import (
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Transport carries packets to other members. It may lose them.
type Transport interface {
	// Send never blocks, and retains nothing of p after it returns.
	Send(to raft.NodeID, p wire.Packet)
	// Queue is Send, but p may stay in the queue until Flush. Behind a backlog of entries, its control.Copy is sent
	// ahead.
	Queue(to raft.NodeID, p wire.Packet)
	// Flush sends what is queued for the peer. With mayWait, that may wait about a millisecond for the next packets.
	Flush(to raft.NodeID, mayWait bool)
	// RoundTrip returns the shortest recent round trip to a connected peer, which says how long batches should wait.
	RoundTrip(to raft.NodeID) (took time.Duration, known bool)
	// IsBacklogged reports whether large packets to the peer are still in transit.
	IsBacklogged(to raft.NodeID) bool
	// SetPeer sets a member's address. An empty address removes the peer.
	SetPeer(id raft.NodeID, address string)
	// Recheck calls Host.Admit again for all connections.
	Recheck()
}

// SendFunc is a Transport without connections, queues or measurements, for simulations and tests.
type SendFunc func(to raft.NodeID, p wire.Packet)

// Send calls f.
func (f SendFunc) Send(to raft.NodeID, p wire.Packet) { f(to, p) }

// Queue calls f.
func (f SendFunc) Queue(to raft.NodeID, p wire.Packet) { f(to, p) }

// Flush does nothing.
func (SendFunc) Flush(raft.NodeID, bool) {}

// RoundTrip is never known.
func (SendFunc) RoundTrip(raft.NodeID) (took time.Duration, known bool) { return 0, false }

// IsBacklogged reports false.
func (SendFunc) IsBacklogged(raft.NodeID) bool { return false }

// SetPeer does nothing.
func (SendFunc) SetPeer(raft.NodeID, string) {}

// Recheck does nothing.
func (SendFunc) Recheck() {}
