package sender

import (
	"slices"
	"time"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/storage/checkpoint"
	"github.com/balsa-raft/balsa/raft"
)

// Replica is a group on this member, as the sender sees it. Only Load may block.
type Replica interface {
	// Err is not nil once the group has stopped.
	Err() error
	IsLeaving() bool
	// Leadership returns the current term and its leader, which are read together.
	Leadership() (raft.Term, raft.NodeID)
	Status() raft.Status
	// Applied returns the last entry that the state machine reflects.
	Applied() raft.Index

	// ReplaceSnapshot requests a new local snapshot, at minIndex or later.
	ReplaceSnapshot(minIndex raft.Index)
	// TakeOutgoing requests a call of Sender.AddOutgoing, and TakeCheckpoint one of Sender.AddCheckpoint.
	TakeOutgoing(minIndex raft.Index)
	TakeCheckpoint(minIndex raft.Index)

	// Load reads entries for the core, and returns their size.
	Load(raft.Load) (bytes int64)
	// SnapshotSent notifies the core that no snapshot is being sent to a peer.
	SnapshotSent(peer raft.NodeID)
	// Drained reports that the sender has handled a Barrier.
	Drained()
}

// Group is the sender's state of one group.
type Group struct {
	id           raft.GroupID
	replica      Replica
	metadataOnly bool             // it may have metadata-only snapshots
	checkpoints  checkpoint.Store // nil if it has none

	nextRepair    time.Duration // earliest time of the next attempt to replace a corrupt snapshot
	checkpointing bool          // a checkpoint request is in flight
	cannotPinLong bool          // a checkpoint was discarded, and a slow transfer of the next one might never end
}

// NewGroup returns the state of a group that was just joined.
func NewGroup(id raft.GroupID, replica Replica, metadataOnly bool, checkpoints checkpoint.Store) *Group {
	return &Group{id: id, replica: replica, metadataOnly: metadataOnly, checkpoints: checkpoints}
}

// leaderFor returns the leader of term t if that is the current term, and the leader is this member or peer. Otherwise
// it returns zero, and no snapshot goes to peer. The two are read together: a snapshot that names this member as the
// leader of another member's term would stop its receiver with a SafetyError.
func (s *Sender) leaderFor(g *Group, peer raft.NodeID, t raft.Term) raft.NodeID {
	term, leader := g.replica.Leadership()
	if term == t && (leader == s.config.ID || leader == peer) {
		return leader
	}
	return 0
}

// isPeerActive reports whether a peer has responded to this leader within an election timeout, or is the leader.
func (g *Group) isPeerActive(peer raft.NodeID) bool {
	s := g.replica.Status()
	isActive := func(p raft.PeerStatus) bool { return p.ID == peer && p.Active }
	return s.Leader == peer || slices.ContainsFunc(s.Peers, isActive)
}

func (g *Group) isReadReplica(peer raft.NodeID) bool {
	m, ok := g.replica.Status().Configuration.Member(peer)
	return ok && health.IsReplica(m)
}

// isStopped also checks the host, which may have failed before the group knows of it.
func (s *Sender) isStopped(g *Group) bool { return s.host.Err() != nil || g.replica.Err() != nil }
