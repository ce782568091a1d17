package balsa

import (
	"context"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/raft"
)

// Member is a server of the cluster. Callers set the first six fields; Status sets all of them. An entry of
// Status.Members that is passed to Node.ChangeMembers unedited changes nothing, even while a change is in progress.
type Member struct {
	ID NodeID
	// Address is the member's peer address, host:port. Node.ChangeMembers can change it.
	Address string
	// Learner marks a non-voting member: it replicates the log, but does not count towards a quorum. All others are
	// voters, or become voters once they have caught up.
	Learner bool
	// Priority is the leader preference: a leader transfers leadership to a healthy voter with a higher priority. Zero
	// is the default, and the lowest.
	Priority uint8
	// Name is an optional name, unique in the cluster. Data is for the application, such as the member's HTTP address.
	// Each has at most 255 bytes, and is replicated with the membership. Config.Members supplies them for a member that
	// has neither, and Node.AddMember updates them. The members of a Host's groups have those of their hosts.
	// The whole member list has at most 32 KiB.
	Name, Data string

	// The remaining fields are set by Status. Open and StartGroup ignore them.

	// Promoting marks a learner that becomes a voter as soon as it has caught up. In Change.Members it takes precedence
	// over Learner: clear it to cancel the promotion.
	Promoting bool
	// Leaving marks a member that the change in progress removes or demotes. In Change.Members it lets that proceed,
	// and never adds a member: clear it to keep the member as Learner says.
	Leaving bool
	// Incarnation identifies the member's data directory. It is zero until the leader has heard from the member.
	Incarnation uint64
}

// AddMember adds m to the cluster, or updates the member with its ID. It returns nil once m is a voter, or a learner if
// m.Learner is set. A new voter has caught up by then. A zero Address, Name, Data or Priority keeps the current value.
//
// It works on every member, is idempotent, and retries across leader changes. Concurrent calls for different members do
// not affect each other, even if a server never starts. A ChangeMembers in progress keeps its targets: if it is forced,
// or atomically removes or demotes a member, AddMember waits for it; otherwise it continues as with Change.Apart.
//
// An error may wrap a ChangeError, ErrRejected if the server has rejected this member for five election timeouts, or
// ErrSuperseded if a later call has changed the same member. If ctx ends first, the change may still complete: retry,
// or call RemoveMember.
func (n *Node[C, R]) AddMember(ctx context.Context, m Member) error {
	return n.internal().AddMember(ctx, node.Member(m))
}

// RemoveMember removes a member, which may be this one or the leader, and returns nil once that is committed. The
// member then stops with ErrRemoved. An absent member is not an error. The last voter is rejected with ChangeInvalid,
// and a removal that would leave no reachable quorum with ChangeUnreachable. In all else it is like AddMember.
func (n *Node[C, R]) RemoveMember(ctx context.Context, id NodeID) error {
	return n.internal().RemoveMember(ctx, id)
}

// Change is the desired membership, for Node.ChangeMembers. Only Members is required.
type Change struct {
	// Members is the complete new member list: a member that is not in it is removed. An empty Address, Name or
	// Data keeps the current one. Incarnation is ignored.
	Members []Member
	// Base is the Status.MembersVersion on which this change is based. If the members have changed since, the change is
	// rejected with ChangeStale. Zero means the version at the start of the call.
	Base uint64
	// Force makes the change even if the leader cannot reach a quorum of the new voters. The cluster is then
	// unavailable until it can.
	Force bool
	// Apart changes each member independently, as soon as it is ready. By default the change is atomic, once all new
	// voters have caught up. That removes a member only when its replacement is ready, but one server that never starts
	// blocks the whole change.
	Apart bool
	// Ready rejects the change with ChangeNotReady unless all new voters are learners that have caught up.
	Ready bool
	// Begin makes ChangeMembers return as soon as the change is certain to continue in the background. The new servers
	// are members by then. Future voters catch up as learners, for as long as that takes.
	Begin bool
}

// ChangeMembers changes the membership to c.Members. With joint consensus (thesis ch. 4) one call can add, remove,
// promote, demote and re-address any number of members. It works on every member. A new server is started with
// Config.Join. New voters first catch up as learners, until they have applied everything before the change. The last
// member that has the state is not removed. A removed leader transfers leadership first, and a removed member stops
// with ErrRemoved.
//
// It returns nil once the change is complete. An error may wrap:
//
//   - A ChangeError: the change was rejected, and nothing has changed.
//   - ErrUnknownOutcome: the change may have been made, or may still be.
//   - ErrSuperseded: a later change replaced this one while it waited for new members.
//   - ErrRejected, with ErrUnknownOutcome: the server of a new voter has rejected this member for five election
//     timeouts. The change completes if that server is corrected.
//
// If ctx ends first, a change that has started continues.
//
// The call is idempotent. If c asks for the current members, or for the target of the change in progress, no new change
// starts, Status.MembersVersion stays the same, and the call waits for the change in progress, if any. Adding Force or
// Apart replaces that change, but its caller keeps waiting for the same members.
func (n *Node[C, R]) ChangeMembers(ctx context.Context, c Change) error {
	return n.internal().ChangeMembers(ctx, c.internal())
}

// ChangeError is wrapped by the error of Node.ChangeMembers if the change was rejected. Nothing has changed.
//
//	if rejected, ok := errors.AsType[*balsa.ChangeError](err); ok && rejected.Reason == balsa.ChangeUnreachable {
//		log.Print("start these members first: ", rejected.Unreachable)
//	}
//
// Definition:
//
//	type ChangeError struct {
//		ID          uint64       // identifies the request internally
//		Reason      ChangeReason // ChangeInvalid or a constant after it, whose comment says what to do
//		Detail      string       // a human-readable explanation
//		Unreachable []NodeID     // set with ChangeUnreachable
//	}
//
//	func (*ChangeError) Error() string
type ChangeError = raft.ChangeError

// ChangeReason is why a membership change was rejected.
//
// Definition:
//
//	type ChangeReason uint8 // see ChangeInvalid and the constants after it
type ChangeReason = raft.ChangeReason

// The reasons of a ChangeError.
const (
	// ChangeInvalid means that the requested configuration is invalid. ChangeError.Detail says why.
	ChangeInvalid = raft.ChangeInvalid
	// ChangeStale means that the members have changed since Change.Base. Read them again before you retry.
	ChangeStale = raft.ChangeStale
	// ChangeUnreachable means that too many new voters are unreachable or stalled. Start their servers, or use
	// Change.Force.
	ChangeUnreachable = raft.ChangeUnreachable
	// ChangeNotReady means that a member to be promoted has not caught up. Retry later, or without Change.Ready.
	ChangeNotReady = raft.ChangeNotReady
)

// Replace replaces the lost or unusable data directory of a stopped member or host with an empty one. Call it on that
// server, with the Config for Open or OpenHost, and then open the member with empty state machines. It keeps its ID,
// catches up as a learner, and becomes a voter again if it was one. A host is replaced in all of its groups.
// Config.AutoReplace does the same without a call.
//
// Replace blocks until a quorum of the other members has committed the replacement, or ctx ends. They wait while the
// old directory is still in use. The error wraps ErrNoLeader if no peer is configured and none connects.
//
// Only then does Replace move everything in config.Dir to its subdirectory corrupt/replaced, including the files of an
// OnDiskStateMachine. The operating system's own files, such as lost+found, stay. Of what an earlier replacement has
// left there, Replace deletes only Balsa's files. The others move to corrupt/replaced-N, until you delete them.
//
// With only Listen in its Config, a member that has lost its identity file is replaced in the first cluster that dials
// it, as with AutoReplace. It needs Join if the server has also moved to another address.
//
// A member that is down during the replacement still knows the old directory. It ignores the new one until the replaced
// member leads, and another voter confirms its directory. Until then the cluster needs one more running member than
// usual, if the replaced member has the longest log and needs that vote, or if the returning member knows the current
// directory of none of its peers.
func Replace(ctx context.Context, config Config) error { return node.Replace(ctx, config.internal()) }
