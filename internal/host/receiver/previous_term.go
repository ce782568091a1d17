package receiver

import (
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
)

// A transfer to a read replica outlives its sender's term (ADR 43). The replica lets it finish, and meanwhile ignores
// the chunks of the new leader, which would replace it.

const (
	// senderSilenceMax is the time without a chunk after which the leader's transfer replaces that of a previous term.
	// It covers a few retransmissions.
	senderSilenceMax = 5 * time.Second
	// restoreTimeMax is the same after the last chunk. A state machine that has lost its state may reject the snapshot.
	restoreTimeMax = 30 * time.Second
)

// origin is where the latest chunk of a transfer came from, and when.
type origin struct {
	member raft.NodeID
	term   raft.Term
	at     time.Duration
}

// isContinuedBy reports whether a chunk belongs to the transfer in flight.
func (in *incoming) isContinuedBy(from raft.NodeID, c *raft.InstallSnapshot) bool {
	return from == in.origin.member && in.isOf(metaOf(in.meta.Group, c))
}

// keepsPreviousTransfer reports whether a transfer of a previous term takes precedence over a chunk of the leader.
func (r *Receiver) keepsPreviousTransfer(work *receiveWork, now time.Duration) bool {
	g, c := work.group, &work.chunk
	in := &g.incoming
	isOfPreviousTerm := in.origin.member != 0 && in.origin.term < c.Term
	if !isOfPreviousTerm || in.isOf(metaOf(g.id, c)) || !r.isReadReplicaIn(c.Configuration) {
		return false
	}
	silence := now - in.origin.at
	if in.isComplete(in.meta) {
		return silence < restoreTimeMax && g.replica.Applied() < in.meta.Index
	}
	return silence < senderSilenceMax && work.from != in.origin.member
}

func (r *Receiver) isReadReplicaIn(configuration []byte) bool {
	c, err := raft.DecodeConfiguration(configuration)
	if err != nil {
		return false
	}
	self, _ := c.Member(r.host.Identity().Member)
	return health.IsReplica(self)
}

// installInstead passes the complete snapshot of a previous term to the core, in place of the one that the leader
// offers. The core rejects it from its sender. But its entries were committed before the leader's term, so the leader
// has them (§3.6.3), and could have sent the same snapshot.
func (r *Receiver) installInstead(work *receiveWork) {
	g, offered := work.group, &work.chunk
	meta := g.incoming.meta
	g.replica.Install(work.from, raft.InstallSnapshot{
		Term: offered.Term, LeaderID: offered.LeaderID,
		LastIncludedIndex: meta.Index, LastIncludedTerm: meta.Term, Configuration: meta.Configuration,
	})
	// This ends the leader's transfer. It starts another if it lacks the entries after the snapshot.
	size := offered.Size &^ (checkpoint.SizeFlag | checkpoint.CompressedFlag)
	r.host.Send(work.from, wire.Packet{Group: g.id, Message: raft.InstallSnapshotReply{
		Term: offered.Term, LastIncludedIndex: offered.LastIncludedIndex, Offset: size,
	}})
}
