package balsa

import (
	"context"
	"io"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/node"
)

// GroupConfig selects the group that a host joins. ID is required, and either Members or Join unless the host's data
// directory has the group already, or an EventNotStarted has announced it.
type GroupConfig struct {
	ID GroupID
	// Members are the group's initial members, the same on each of them: host IDs, with Learner and Priority. Their IDs
	// are part of the group's identity, so the list stays the same after membership changes (Node.ChangeMembers).
	// Groups with the same ID and other initial members are unrelated.
	//
	// Address, Name and Data are ignored: they are the hosts'. So the list of all hosts can be passed as it is. If
	// no member has a Priority, SpreadLeaders sets them.
	Members []Member
	// Join is for a host that was, or will be, added to an existing group. Set it instead of Members, to the
	// Status.Cluster of any member of the group. Cluster returns the same number for the group's initial GroupConfig.
	Join uint64
	// Archive enables continuous backup for this group. The default is the Config.Archive of the host.
	Archive *Archive
}

// Cluster returns the group's cluster ID, as in Status.Cluster of its Nodes. It is derived from ID and the IDs of
// Members, so members with different lists ignore each other: see Config.Cluster.
func (c GroupConfig) Cluster() uint64 { return c.internal().Cluster() }

// StartGroup makes this host a member of a group, with its own state machine, while the other groups keep running. It
// restores the state machine from the data directory, and replays the commands that it knows to be committed, as Open
// does. It may return before there is a leader. If ctx ends or the host is closed earlier, StartGroup interrupts the
// restore or the replay, and fails; it can be retried. Once StartGroup has returned, the member runs until its Node or
// the host is closed, regardless of ctx.
//
// A successful StartGroup is durable: Host.Groups lists the group after a restart or a power failure. The first
// StartGroup of a group costs one fsync, which concurrent calls share. A closed Node's data is kept for the next
// StartGroup; Host.Remove deletes it. While a group has no entries here, a StartGroup with another GroupConfig corrects
// the previous one.
//
// StartGroup rejects Members if too few of them are hosts for a quorum, and a group that all hosts have removed. On a
// host that waits to be added to a cluster (see Config), StartGroup blocks until then.
//
// Those two checks need the other hosts. If they do not respond within two election timeouts, StartGroup accepts the
// group, which then has no leader. If two hosts create a group with different Members, a member that has no entries yet
// stops with ErrFailed. A new group with an Archive serves once that is found empty.
func StartGroup[C, R any](
	ctx context.Context, h *Host, config GroupConfig, user StateMachine[C, R],
) (*Node[C, R], error) {
	m, err := adapt(user)
	if err != nil {
		return nil, err
	}
	n, err := node.StartGroup(ctx, h.internal(), config.internal(), m)
	return (*Node[C, R])(n), err
}

// Groups returns the IDs of the groups that this host has joined or restored, and not removed. After a restart the
// application rejoins them by ID alone:
//
//	for _, id := range host.Groups() {
//		node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: id}, newMachine(id))
//		...
//	}
//
// On a host that has replaced a lost data directory, it also returns the groups that the other hosts have reported.
// With Config.AutoReplace, an empty host may not know yet whether it is new. Groups then waits for a peer to dial it,
// until two seconds after OpenHost at most, and then for the replacement: up to ten seconds, or ten election timeouts
// if that is longer.
func (h *Host) Groups() []GroupID { return h.internal().Groups() }

// Remove closes the group's Node, if there is one, and deletes the group's log and snapshots from this host. The
// application deletes the state machine's own files.
//
// Remove this host from the group's members first (Node.ChangeMembers), unless the whole group is being deleted.
// Otherwise the group loses a replica.
//
// StartGroup can make this host a member again, with an empty state machine, and the leader then sends it the state.
// But if the group was removed from all its hosts, or from so many that none is certain to have the newest state, the
// group and its ID are lost: StartGroup fails, or finds no leader.
//
// Remove also declines a group of an EventNotStarted, which this process then does not announce again.
//
// A small tombstone file remains for each removed group, with its member's term and vote.
//
// The tombstone keeps a host that rejoins from voting twice in a term, so Balsa never deletes it. If no host has the
// group, and its ID is never used again, you may delete it while the host is stopped. Delete the files in removed/ and
// in mirror/removed/ whose names end with the group ID, in 12 hexadecimal digits.
//
// An initial member that removes a group just after its creation, and rejoins with GroupConfig.Join, may be unable to
// vote until a leader has caught it up. If the group needs that vote, pass the original Members instead. Do so only
// while the host has the tombstone, which keeps the group from bootstrapping again.
func (h *Host) Remove(id GroupID) error { return h.internal().Remove(id) }

// ErrNoGroup is wrapped by the error of Host.Remove if the host has no such group.
var ErrNoGroup = node.ErrNoGroup

// Restore creates a new group on this host from a backup of another group or of a cluster. This host is its only
// member: join it with just its ID, and add other hosts as to any group.
//
//	backup, err := host.Restore(43, file)
//	node, err := balsa.StartGroup(ctx, host, balsa.GroupConfig{ID: 43}, machine)
//
// The ID must never have been used. The group has the sessions of the backup, as with the function Restore. If the call
// fails, the group does not exist. Host.Close interrupts it between two reads of r.
func (h *Host) Restore(id GroupID, r io.Reader) (Backup, error) {
	b, err := h.internal().Restore(id, r)
	return backupOf(b), err
}

// ErrGroupExists is wrapped by the error of Host.Restore if the host has data of a group with this ID.
var ErrGroupExists = host.ErrGroupExists

// SpreadLeaders balances leadership: it returns the members with priorities that are derived from the group's ID and
// their own. Over many groups with the same members, each member leads about as many, and the groups of a failed member
// are spread over the others. Pass the result to Node.ChangeMembers when the members change. A member that is Promoting
// counts as a voter, and one that is Leaving does not.
func SpreadLeaders(id GroupID, members []Member) []Member {
	return membersOf(node.SpreadLeaders(id, internalMembers(members)))
}
