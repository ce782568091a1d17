// Package batchsend lets the host signal to the transport where a batch of packets ends, without exported methods on
// either. With such methods, a user's type that embeds the transport would inherit them, and its own Send would be
// bypassed.
package batchsend

import (
	"time"

	"github.com/balsa-raft/balsa/internal/capability/private"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Sender sends packets in batches. Its methods never block.
type Sender interface {
	// Queue is the transport's Send, but p may stay in the queue until Flush. Behind a backlog of entries, its
	// control.Copy is sent ahead.
	Queue(to raft.NodeID, p wire.Packet)
	// Flush sends what is queued for the peer. With mayWait, that may wait about a millisecond for the next packets.
	Flush(to raft.NodeID, mayWait bool)
	// RoundTrip returns the shortest recent round trip to a connected peer, which says how long batches should wait.
	RoundTrip(to raft.NodeID) (took time.Duration, known bool)
	// IsBacklogged reports whether large packets to the peer are still in transit.
	IsBacklogged(to raft.NodeID) bool
}

// Of returns the Sender of a *transport.Transport, and nil for any other value.
func Of(transport any) Sender { return private.Of[Sender](transport) }
