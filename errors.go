package balsa

import (
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/network/transport"
)

var (
	// ErrNotCommitted is wrapped by errors of Propose if the command has had no effect, and never will. It is safe to
	// retry.
	ErrNotCommitted = host.ErrNotCommitted
	// ErrUnknownOutcome is wrapped by errors of Propose if the command may have taken effect, or may still do so. Read
	// the state before you retry, or use a Session. There are two causes: the context ended or the node closed while
	// the command may have been in the log, or this member caught up from a snapshot, which does not record the
	// commands that it contains.
	ErrUnknownOutcome = host.ErrUnknownOutcome
	// ErrNoLeader is wrapped by errors of calls that ended while this member knew no leader. Retry, and check that a
	// quorum of the members is running and reachable.
	ErrNoLeader = host.ErrNoLeader
	// ErrOverloaded is backpressure: it is wrapped by errors of calls that exceed a limit such as
	// Config.PendingBytesMax. Errors of Propose also wrap ErrNotCommitted. Retry later.
	ErrOverloaded = host.ErrOverloaded
	// ErrTooLarge is wrapped if a command exceeds Config.CommandBytesMax. Errors of Propose also wrap ErrNotCommitted.
	// Split the command, or raise the limit.
	ErrTooLarge = host.ErrTooLarge
	// ErrSessionExpired is wrapped, with ErrNotCommitted or ErrUnknownOutcome, by errors of commands whose session was
	// ended, evicted by 65,536 more recently used ones, or lost with an earlier cluster. The outcome of its open
	// commands can no longer be determined. Start a new session.
	ErrSessionExpired = host.ErrSessionExpired
	// ErrResultUnavailable means that the session's command was applied exactly once, but its result is lost. It
	// exceeds 8 MiB, there were more than 64 MiB of newer results, it does not survive encoding (see Codec), or the
	// state machine is on disk, is no ResultStore, and has crashed on all members that respond. Do not retry; read the
	// state.
	ErrResultUnavailable = host.ErrResultUnavailable
	// ErrStateLost is wrapped by the error of Open if an OnDemandSnapshotter has lost state that it had synced, and
	// there is no other member to send it. Put the state machine's files back, or restore a backup into a new cluster.
	// While a member waits for another one to send the state, the error of EventLag wraps it.
	ErrStateLost = host.ErrStateLost
	// ErrExternalState is wrapped by the error of LoadDataDir if the state is not in the data directory, but in the
	// state machine's own files.
	ErrExternalState = host.ErrExternalState
	// ErrClosed is wrapped by the errors of all calls once Close has started.
	ErrClosed = host.ErrClosed
	// ErrFailed is wrapped by the errors of all calls once the node has stopped by itself: its disk failed, its WAL is
	// corrupt, its state machine returned an error, or a Raft invariant was violated. Node.Err returns the cause. Close
	// the node, and fix the cause before you reopen it. Test for ErrRemoved first: a removal wraps both.
	ErrFailed = host.ErrFailed
	// ErrRemoved is wrapped, with ErrFailed, once this member was removed from the cluster (Node.ChangeMembers). That
	// is no fault, but its data directory is obsolete. Config.Dir explains how the server can become a member again.
	ErrRemoved = host.ErrRemoved
	// ErrDiverged is wrapped, with ErrFailed, if this member has applied entries differently from a majority: see
	// Entry.SetDigest. Its data is kept as evidence, and Open or StartGroup rejects it from then on. Replace the
	// member.
	ErrDiverged = host.ErrDiverged
	// ErrSuperseded is wrapped by the error of ChangeMembers if another change replaced this one before it completed.
	// Read the members again before you retry.
	ErrSuperseded = host.ErrSuperseded
	// ErrRejected is wrapped by Connection.Err, and by the error of a membership change that waits for a new voter,
	// if the server at that address rejects this member, or the reverse. It is of another cluster, has another ID, or
	// differs in TLS; the text says which. The member stays a learner: correct that server, or call RemoveMember.
	ErrRejected = transport.ErrRejected
	// ErrDataDirLost is wrapped, with ErrFailed, if this member started with an empty directory, and the cluster knows
	// its ID with another one. The member has lost what it acknowledged: call Replace, set Config.AutoReplace, or swap
	// it for a member with a new ID. The same holds for a directory that a peer has proved to be an older copy, which
	// Open rejects from then on.
	ErrDataDirLost = host.ErrDataDirLost
	// ErrLostWrite is wrapped, with ErrFailed, if this member has committed entries that the leader lacks, because
	// another member's data directory was reverted. Keep this member's directory: it may have the only copy. Open
	// rejects it from then on. LoadDataDir reads it, and ForceNewCluster continues from it.
	ErrLostWrite = host.ErrLostWrite
	// ErrCorrupt is wrapped by errors about a corrupt or missing file in Config.Dir. A member repairs most corruption
	// by itself, and reports it only in an EventRepair. If Node.Err wraps it, close the node and open it again, which
	// starts the repair. If the error of Open wraps it, no repair is possible, and the error says what to do.
	//
	// A running member needs no peer for a repair: it takes a new snapshot, and rewrites the rest of its WAL. A leader
	// transfers leadership. A starting member keeps the entries before the first lost one, and fetches the rest from
	// its peers, even without a leader. For a corrupt snapshot it uses an older one, a local copy or the leader's.
	// Metadata is restored from its copy in the subdirectory mirror.
	ErrCorrupt = host.ErrCorrupt
	// ErrDuplicateBootstrap is wrapped, with ErrFailed, if this server bootstrapped a cluster in an empty data
	// directory, alone or with other empty members, and then met a member of the existing cluster with the same ID.
	// Open rejects the directory from then on. Writes that were acknowledged here are not in the existing cluster. Move
	// the directory aside, replace the member, and start it with Config.Join.
	//
	// The members of the existing cluster dial the duplicate about once per second. The detection has limits:
	//
	//   - They do not reach a duplicate that has moved to another address, or was removed from their cluster.
	//   - A duplicate that cannot dial them at their advertised addresses rejects calls, but does not stop.
	//   - Nothing is detected once the duplicate has promoted a new voter, or a group of a Host has changed its
	//     members.
	//   - If the existing cluster never had a second voter, and the duplicate dials it, its member can be the one that
	//     stops.
	//   - A majority of empty initial members does not stop for a survivor whose ID one of them has, or that never
	//     recorded their data directories.
	ErrDuplicateBootstrap = host.ErrDuplicateBootstrap
)
