// Package stamp connects the host's detection of reverted data directories (internal/host/revert) to the transport and
// to the simulator.
package stamp

import (
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// Stamp identifies a durable WAL batch of one data directory. The zero Stamp identifies none.
type Stamp struct {
	Position uint64 // of the WAL after the batch
	Start    uint64 // the random ID of the start that wrote it
}

// Tracker is a host's side of the protocol. It is safe for concurrent use.
type Tracker interface {
	// Latest returns a stamp that covers all votes and acknowledgements of this start. It takes no lock.
	Latest() Stamp
	// Record stores a stamp that a peer has sent.
	Record(peer raft.NodeID, incarnation uint64, s Stamp)
	// Recorded returns the highest stamp that a peer has sent.
	Recorded(peer raft.NodeID, incarnation uint64) Stamp
	// Verify checks the stamp that a peer has recorded for this member. If the data directory is missing that batch, it
	// stops the host and returns an error. No packet may pass a connection before both ends have called it.
	Verify(peer raft.NodeID, s Stamp) error
	// Fingerprints returns this member's fingerprints.
	Fingerprints() []lineage.Fingerprint
	// Compare is called with a peer's fingerprints in each handshake.
	Compare(peer raft.NodeID, theirs []lineage.Fingerprint)
	// NeedsHandshake reports whether a group waits for the next Compare, so the peer's connection should be closed.
	NeedsHandshake(peer raft.NodeID) bool
	// LogReport describes this member's log to a reverted peer. It returns an encoded resume.Report, or nil.
	LogReport() []byte
}

// Directories is a host's record of unusable data directories.
type Directories interface {
	// Supersede stops the host, now and at all later starts, because peer lists another directory for this member.
	Supersede(peer raft.NodeID)
	// HasDiverged reports whether a majority has decided against the state in a peer's directory.
	HasDiverged(peer raft.NodeID, incarnation uint64) bool
}
