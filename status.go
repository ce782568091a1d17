package balsa

import (
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/resume"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

// Status is a member's local view of the cluster at one moment.
type Status struct {
	ID           NodeID
	Cluster      uint64 // the cluster's ID, for Config.Join; zero while this server waits to be added
	Leader       NodeID // zero if this member knows no leader
	Term         Term
	Role         string // "leader", "follower", "candidate", "pre-candidate"
	CommitIndex  Index  // the last entry that this member knows to be committed
	AppliedIndex Index  // the last entry that its state machine has applied
	FirstIndex   Index  // the first entry that is not compacted
	LastIndex    Index  // the last entry in its log
	DurableIndex Index  // the last entry that is fsynced to its WAL
	LogBytes     int64  // the size of the WAL on disk
	LogWritten   uint64 // bytes written to the WAL since the start
	// SnapshotBytes is the size of the last snapshot that this member has written or received since it started, or
	// zero.
	SnapshotBytes int64
	// Members is the newest configuration in this member's log. It is in force even before it is committed.
	Members []Member
	// MembersVersion identifies this member list, for Change.Base.
	MembersVersion uint64
	// VotersBefore are the voters from which the atomic change in progress has started. A change back to them cancels
	// it. It is nil if no change is in progress, or one with Change.Apart.
	VotersBefore []NodeID
	// MembersPending describes what the membership change in progress waits for. It is empty if there is none.
	MembersPending string
	LeaderChanges  uint64       // leader changes that this member has seen since the start
	Pending        int          // proposals that wait on this member for their outcome
	Sessions       int          // sessions in the replicated state
	Peers          []PeerStatus // the replication progress of the other members; only on a leader

	// Unsafe describes how peer traffic is insecure although this member has TLS. With TLS.OrClear, traffic can be read
	// and forged, and Unsafe lists the peers that are connected without TLS. With TLS.Unverified, anyone can act as a
	// member. Otherwise it is empty.
	Unsafe string
	// Refused counts the incoming peer connections that were rejected since the start, for example for lack of a valid
	// certificate.
	Refused uint64

	// Divergence is empty unless this member and another one have applied entries differently (Entry.SetDigest), and no
	// majority has agreed with either for 30 seconds. Both keep running: the application should stop writing.
	Divergence string

	// Disk, Lag and Stopped describe this member's current problems, like the last EventDisk, EventLag and
	// EventStopped. They are empty while it is healthy.
	Disk, Lag, Stopped string
	Proposals          Proposals

	// Waiting says why this member, which has no data, does not bootstrap yet, and what to do. Otherwise it is empty.
	Waiting string

	// Repair describes the corruption that this member is repairing, like the last EventRepair, or is empty.
	// Corruptions counts what it has found in Config.Dir since the start.
	Repair      string
	Corruptions uint64

	Archive ArchiveStatus // see Config.Archive

	//lint:ignore U1000 package resume reaches it through its methods
	repairKind
}

type repairKind = resume.RepairKind

// setRepair describes the pending repair, which may be nil.
func (s *Status) setRepair(repair error) {
	s.Repair = errorText(repair)
	resume.SetRepairKind(s, repair)
}

// Proposals counts a member's completed proposals since its start, by outcome.
type Proposals struct {
	Applied uint64
	Refused uint64 // rejected with ErrNotCommitted: they had no effect
	Unknown uint64 // with ErrUnknownOutcome
}

// PeerStatus is a leader's view of the replication to another member.
type PeerStatus struct {
	ID         NodeID
	MatchIndex Index // the last entry that is known to be durable on the member
	NextIndex  Index // the next entry to send
	Probing    bool  // the leader is searching for the last index at which the logs match
	Active     bool  // the leader has heard from the member within an election timeout
	Snapshot   bool  // the member is being sent a snapshot, because the entries that it needs are compacted
}

// Status returns this member's view of the cluster.
func (n *Node[C, R]) Status() Status {
	s := n.group.Status()
	log := n.runtime.Host.LogStats()
	status := Status{
		ID: s.ID, Cluster: n.cluster(), Leader: s.Leader, Term: s.Term, Role: s.Role.String(),
		CommitIndex: s.CommitIndex, AppliedIndex: s.AppliedIndex, DurableIndex: s.DurableIndex,
		FirstIndex: s.FirstIndex, LastIndex: s.LastIndex,
		LogBytes: log.Bytes, LogWritten: log.Written, SnapshotBytes: s.SnapshotBytes,
		Members:        n.withHostAddresses(membersOf(s.Configuration.WithLabels(n.config.labels()))),
		MembersVersion: membersVersion(s.Configuration.Configuration), MembersPending: n.membersPending(s),
		LeaderChanges: s.LeaderChanges, Pending: s.Pending, Sessions: s.Sessions,
		Unsafe: n.unsafe(), Refused: n.runtime.Transport.Refused(), Divergence: errorText(s.Divergence),
		Proposals: Proposals(s.Outcomes), Disk: errorText(s.Disk), Lag: errorText(s.Lag), Stopped: errorText(n.Err()),
		Corruptions: s.Corruptions, VotersBefore: votersBefore(s.Configuration.Configuration),
	}
	status.setRepair(s.Repair)
	if status.Stopped == "" {
		status.Waiting = errorText(s.Hold)
	}
	if u := n.uploader.Load(); u != nil {
		status.Archive = archiveStatusOf(u.Status())
	}
	for _, p := range s.Peers {
		status.Peers = append(status.Peers, PeerStatus(p))
	}
	return status
}

// membersPending returns Status.MembersPending.
func (n *Node[C, R]) membersPending(s host.Status) string {
	if s.ChangeWaits != "" {
		if err := n.unconnectedVoter(s.Configuration.Configuration, nil); errors.Is(err, ErrRejected) {
			return s.ChangeWaits + "; " + errprefix.Trim(err)
		}
	}
	return s.ChangeWaits
}

// Connection has the state of the connection to a peer, and its counters since this member started. The members form a
// full mesh, whichever of them is the leader.
type Connection struct {
	ID        NodeID
	Connected bool   // messages are written without delay
	TLS       bool   // the connection uses TLS
	Waiting   int    // bytes in the send queue
	Lost      uint64 // how many times an established connection was lost

	SentBytes, ReceivedBytes uint64
	// SendFailures counts failed dials, broken connections and dropped messages. Raft resends what it still needs.
	SendFailures uint64
	// ReceiveFailures counts connections that were closed because the peer sent corrupt or malformed data.
	ReceiveFailures uint64

	// LastContact is when the peer last responded, which a healthy one does at least twice per second. It is zero if
	// the peer has not responded since this member started.
	LastContact time.Time
	// Down means that the peer has not responded for an ElectionTimeout, or a second longer while it is Connected.
	// EventPeer reports each change.
	Down bool
	// Err is why the last attempt to connect has failed, or the last connection has ended. It is nil while Connected,
	// and may wrap ErrRejected.
	Err error
}

// Connections returns the connections to all peers, by ascending ID. Config.Meter receives their round-trip times.
func (n *Node[C, R]) Connections() []Connection {
	var all []Connection
	for _, p := range n.runtime.Transport.Stats().Peers {
		if p.Guest {
			// This server has connected, but is not in this member's configuration.
			continue
		}
		c := Connection{ID: p.ID, Connected: p.Connected, TLS: p.TLS, Lost: p.Lost}
		c.LastContact, c.Down = p.LastContact, n.runtime.IsDown(p.ID)
		if !p.Connected {
			c.Err = p.LastErr
			m, _ := n.runtime.Members.Configuration().Member(p.ID)
			if c.Err != nil && n.runtime.Directories().HasDiverged(m.ID, m.Incarnation) {
				c.Err = condition.New(condition.Diverged, errorf("%w; its state has diverged", c.Err), nil)
			}
		}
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

// cluster returns Status.Cluster.
func (n *Node[C, R]) cluster() uint64 {
	if n.owner != nil {
		return uint64(n.number)
	}
	return n.runtime.Host.Identity().ClusterID
}

// withHostAddresses fills in each member's address, name and data from its host.
func (n *Node[C, R]) withHostAddresses(members []Member) []Member {
	if n.owner != nil {
		hosts := n.runtime.Members.Configuration().WithLabels(n.config.labels())
		for i := range members {
			hostMember, _ := hosts.Member(members[i].ID)
			members[i].Address, members[i].Name, members[i].Data = hostMember.Address, hostMember.Name, hostMember.Data
		}
	}
	return members
}
