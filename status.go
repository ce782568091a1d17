package balsa

import "github.com/balsa-raft/balsa/transport"

// Status is one member's own view of the cluster at one moment.
type Status struct {
	ID           NodeID
	Cluster      uint64 // for Config.Join
	Leader       NodeID // zero: this member knows of none
	Term         Term
	Role         string // "leader", "follower", "candidate", "pre-candidate"
	CommitIndex  Index  // the last entry that this member knows to be committed
	AppliedIndex Index  // the last entry that its state machine has executed
	FirstIndex   Index  // the first entry that its log still holds
	LastIndex    Index
	DurableIndex Index  // the last entry that is on its disk
	LogBytes     int64  // what the log occupies on disk
	LogWritten   uint64 // bytes that were written to the log since the start
	// SnapshotBytes is the size of the last snapshot that this member has written, or was brought forward by,
	// since it started. Zero: there was none.
	SnapshotBytes int64
	// Members are the members as this one knows them: those that are in force, committed or not.
	Members []Member
	// MembersVersion names this list of members, for Change.Base.
	MembersVersion uint64
	// MembersPending says what the change of the members that is under way waits for. It is empty if there is none.
	MembersPending string
	LeaderChanges  uint64       // changes of the leader that this member has seen since the start
	Pending        int          // proposals that wait on this member for their outcome
	Sessions       int          // sessions in the replicated state
	Peers          []PeerStatus // the other members, as a leader knows them; empty on all others

	// Unsafe says what is unsafe between the members though this one has TLS. While TLS.OrClear is set, others can read
	// and forge what they say, and Unsafe names the members to which this one speaks without TLS now. While
	// TLS.Unverified is set, everybody can be a member. It is empty otherwise.
	Unsafe string
	// Refused counts the connections to this member's address for peers that it has not let in since the start: of
	// servers without a certificate of the cluster, for example.
	Refused uint64

	// Disk, Lag and Stopped say what is wrong with this member, as the last event of that kind does: see EventDisk,
	// EventLag and EventStopped. They are empty while nothing is.
	Disk, Lag, Stopped string
	Proposals          Proposals
}

// Proposals counts the proposals that were made on a member since its start, and have ended.
type Proposals struct {
	Applied uint64
	Refused uint64 // with ErrNotCommitted: they have had no effect
	Unknown uint64 // with ErrUnknownOutcome
}

// PeerStatus is what a leader knows of another member.
type PeerStatus struct {
	ID         NodeID
	MatchIndex Index // the last entry that is known to be in the member's log, on its disk
	NextIndex  Index // the next entry to send
	Probing    bool  // the leader is looking for the place up to which the logs agree
	Active     bool  // the leader has heard from the member within an election timeout
	Snapshot   bool  // the member is being sent a snapshot: the leader's log does not go back to what it lacks
}

// Status returns the member's view of the cluster.
func (n *Node[C, R]) Status() Status {
	s := n.group.Status()
	log := n.host.LogStats()
	status := Status{
		ID: s.ID, Cluster: n.cluster(), Leader: s.Leader, Term: s.Term, Role: s.Role.String(),
		CommitIndex: s.CommitIndex, AppliedIndex: s.AppliedIndex, DurableIndex: s.DurableIndex,
		FirstIndex: s.FirstIndex, LastIndex: s.LastIndex,
		LogBytes: log.Bytes, LogWritten: log.Written, SnapshotBytes: s.SnapshotBytes,
		Members:        n.located(membersOf(s.Configuration.Configuration)),
		MembersVersion: membersVersion(s.Configuration.Configuration), MembersPending: s.ChangeWaits,
		LeaderChanges: s.LeaderChanges, Pending: s.Pending, Sessions: s.Sessions,
		Unsafe: n.unsafe(), Refused: n.transport.Refused(),
		Proposals: Proposals(s.Outcomes), Disk: said(s.Disk), Lag: said(s.Lag), Stopped: said(n.Err()),
	}
	for _, p := range s.Peers {
		status.Peers = append(status.Peers, PeerStatus(p))
	}
	return status
}

// Connection tells what this member has exchanged with another member since this one started. Each member is
// connected to every other one, whichever of them leads.
type Connection struct {
	ID        NodeID
	Connected bool   // it is connected: what is sent is written at once
	TLS       bool   // the connection has TLS
	Waiting   int    // bytes that are still to be written
	Lost      uint64 // how often a connection that had worked was lost

	SentBytes, ReceivedBytes uint64
	// SendFailures counts connections to the other member that broke or could not be made, and messages that were
	// dropped. Dropped messages are sent again as long as they matter.
	SendFailures uint64
	// ReceiveFailures counts connections that ended because what came from the other member was damaged or made no
	// sense.
	ReceiveFailures uint64
}

// Connections returns this member's connections to all others, by ascending ID. Config.Meter tells how fast they
// are.
func (n *Node[C, R]) Connections() []Connection {
	var all []Connection
	for _, p := range n.transport.Stats().Peers {
		if p.Guest {
			// This server has spoken to this member, but is no member of the cluster as far as this one knows.
			continue
		}
		c := Connection{ID: p.ID, Connected: p.Connected, TLS: p.TLS, Lost: p.Lost}
		for _, lane := range []transport.LaneStats{p.LaneStats, p.Bulk} {
			c.Waiting += lane.OutboxBytes
			c.SentBytes += lane.SentBytes
			c.ReceivedBytes += lane.ReceivedBytes
			c.SendFailures += lane.Breaks + lane.DroppedFull + lane.DroppedLarge + lane.DroppedBroken
			c.ReceiveFailures += lane.Malformed
		}
		all = append(all, c)
	}
	return all
}
