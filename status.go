package balsa

import (
	"time"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/trace"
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
func (n *Node[C, R]) Status() Status { return statusOf(n.internal().Status()) }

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
func (n *Node[C, R]) Connections() []Connection { return connectionsOf(n.internal().Connections()) }

// Metrics reports this member's current gauges and counters, with one call of to for each value. It does not block, so
// it can run on every scrape. Latencies are not included: Config.Meter receives them as they occur.
//
// Package balsaprom, a separate module, exports both to Prometheus.
func (n *Node[C, R]) Metrics(to trace.Sink) { n.internal().Metrics(to) }

// Metrics describes the metrics that Node.Metrics reports, for systems that register them in advance.
func Metrics() []trace.Metric { return node.Metrics() }
