package balsa

import (
	"context"
	"iter"
	"time"

	"github.com/balsa-raft/balsa/internal/node"
)

// EventKind is the type of an Event. Later releases may add kinds: ignore those that you do not know.
//
// Definition:
//
//	type EventKind uint8 // see EventResync and the constants after it
type EventKind = node.EventKind

const (
	// EventResync reports the current state, not a change. It is the first event of each loop, and comes again if the
	// loop was so slow that Event.Missed events were dropped.
	EventResync EventKind = node.EventResync
	// EventLeader reports that Event.Leader is the leader in Event.Term, as far as this member knows. Zero means no
	// leader.
	EventLeader EventKind = node.EventLeader
	// EventMembers reports that the entry at Event.Index has changed Status.Members. A configuration is in force as
	// soon as it is in the log. One membership change can take several such steps.
	EventMembers EventKind = node.EventMembers
	// EventDisk reports in Event.Err that this member's disk is full or stalled. The member keeps running as long as it
	// can. Err is nil once the disk has recovered, which for a full disk shows at the next write.
	EventDisk EventKind = node.EventDisk
	// EventLag reports that this member applies commands more than an ElectionTimeout after their commit. Event.Err is
	// nil once it has caught up. A member without a leader cannot know whether it lags. If its state machine has lost
	// its state, Event.Err wraps ErrStateLost.
	EventLag EventKind = node.EventLag
	// EventSnapshotTaken reports that this member has written a snapshot at Event.Index. If Event.Err is set, the
	// snapshot failed, and the log grows until a later one succeeds.
	EventSnapshotTaken EventKind = node.EventSnapshotTaken
	// EventSnapshotReceived reports that this member has installed the leader's snapshot at Event.Index, because the
	// entries that it needed were compacted.
	EventSnapshotReceived EventKind = node.EventSnapshotReceived
	// EventStopped reports that this member has stopped, and is a Node's last event. Event.Err is what Node.Err
	// returns: it wraps ErrClosed, or ErrFailed and usually a cause such as ErrRemoved.
	EventStopped EventKind = node.EventStopped
	// EventRepair reports that this member has found corruption in Config.Dir, and is repairing it. Event.Err wraps
	// ErrCorrupt, and is nil once the repair is complete.
	EventRepair EventKind = node.EventRepair
	// EventPeer reports that the member Event.Peer is down or, if Event.Err is nil, back. See Connection.Down.
	EventPeer EventKind = node.EventPeer
	// EventNotStarted reports that Event.Group lists this host as a member, and is not started here: the host has lost
	// its disk, or the group was created or changed without it. Call StartGroup with only the ID. Only Host.Events
	// sends it, with a Status that has only ID and Cluster. It is repeated about once a minute.
	//
	// It is not sent for a group that the application has closed since OpenHost. After a removal, by the group or with
	// Host.Remove, it is sent if the group adds this host again.
	EventNotStarted EventKind = node.EventNotStarted
)

// Event is a change that a member has observed: see Node.Events.
type Event struct {
	Kind   EventKind
	At     time.Time // by this member's wall clock
	Group  GroupID   // the event's group; 1 for a member that Open has started
	Term   Term      // of this member at that moment
	Leader NodeID    // at that moment, as far as this member knew; zero if none
	Index  Index     // the entry that the event refers to; zero if none
	Err    error     // the problem; nil if there is none, or it is resolved
	Missed int       // how many events were dropped before this one: see EventResync
	Peer   NodeID    // of an EventPeer
}

// String returns a human-readable description.
func (e Event) String() string { return node.Event(e).String() }

// Events returns this member's events from now on, each with a Status. The first is an immediate EventResync:
//
//	for event, status := range node.Events(ctx) {
//		log.Println(event, status.Leader == status.ID)
//	}
//
// The loop ends with ctx, or after EventStopped. There can be any number of loops, and each receives all events.
//
// Guarantees:
//
//   - Events arrive in order. The Status is at least as new as its event, and may already reflect later ones. Act on
//     the Status; Node.Status is never older than it.
//   - No change is missed between the first Status and the events after it.
//   - A slow or blocked loop does not block the member, which buffers 256 events for it. On overflow they are dropped,
//     and an EventResync reports how many. EventStopped is never dropped.
//   - A transient state, such as a leader that steps down at once, may have no event.
//
// Events are asynchronous to calls: ChangeMembers or TransferLeadership may return before or after the loop receives
// their events.
func (n *Node[C, R]) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return eventsOf(n.internal().Events(ctx))
}
