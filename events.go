package balsa

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/internal/base/errprefix"
	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/raft"
)

// EventKind is the type of an Event. Later releases may add kinds: ignore those that you do not know.
type EventKind uint8

const (
	// EventResync reports the current state, not a change. It is the first event of each loop, and comes again if the
	// loop was so slow that Event.Missed events were dropped.
	EventResync EventKind = iota
	// EventLeader reports that Event.Leader is the leader in Event.Term, as far as this member knows. Zero means no
	// leader.
	EventLeader = EventKind(host.NoticeLeader)
	// EventMembers reports that the entry at Event.Index has changed Status.Members. A configuration is in force as
	// soon as it is in the log. One membership change can take several such steps.
	EventMembers = EventKind(host.NoticeMembers)
	// EventDisk reports in Event.Err that this member's disk is full or stalled. The member keeps running as long as it
	// can. Err is nil once the disk has recovered, which for a full disk shows at the next write.
	EventDisk = EventKind(host.NoticeDisk)
	// EventLag reports that this member applies commands more than an ElectionTimeout after their commit. Event.Err is
	// nil once it has caught up. A member without a leader cannot know whether it lags. If its state machine has lost
	// its state, Event.Err wraps ErrStateLost.
	EventLag = EventKind(host.NoticeLag)
	// EventSnapshotTaken reports that this member has written a snapshot at Event.Index. If Event.Err is set, the
	// snapshot failed, and the log grows until a later one succeeds.
	EventSnapshotTaken = EventKind(host.NoticeSnapshotTaken)
	// EventSnapshotReceived reports that this member has installed the leader's snapshot at Event.Index, because the
	// entries that it needed were compacted.
	EventSnapshotReceived = EventKind(host.NoticeSnapshotReceived)
	// EventStopped reports that this member has stopped, and is a Node's last event. Event.Err is what Node.Err
	// returns: it wraps ErrClosed, or ErrFailed and usually a cause such as ErrRemoved.
	EventStopped = EventSnapshotReceived + 1
	// EventRepair reports that this member has found corruption in Config.Dir, and is repairing it. Event.Err wraps
	// ErrCorrupt, and is nil once the repair is complete.
	EventRepair = EventKind(host.NoticeRepair)
	// EventPeer reports that the member Event.Peer is down or, if Event.Err is nil, back. See Connection.Down.
	EventPeer = EventRepair + 1
	// EventNotStarted reports that Event.Group lists this host as a member, and is not started here: the host has lost
	// its disk, or the group was created or changed without it. Call StartGroup with only the ID. Only Host.Events
	// sends it, with a Status that has only ID and Cluster. It is repeated about once a minute.
	//
	// It is not sent for a group that the application has closed since OpenHost. After a removal, by the group or with
	// Host.Remove, it is sent if the group adds this host again.
	EventNotStarted = EventPeer + 1
)

// Event is a change that a member has observed: see Node.Events.
type Event struct {
	Kind   EventKind
	At     time.Time    // by this member's wall clock
	Group  raft.GroupID // the event's group; 1 for a member that Open has started
	Term   Term         // of this member at that moment
	Leader NodeID       // at that moment, as far as this member knew; zero if none
	Index  Index        // the entry that the event refers to; zero if none
	Err    error        // the problem; nil if there is none, or it is resolved
	Missed int          // how many events were dropped before this one: see EventResync
	Peer   NodeID       // of an EventPeer
}

// String returns a human-readable description.
func (e Event) String() string {
	var b strings.Builder
	switch e.Kind {
	case EventResync:
		fmt.Fprintf(&b, "term %d, %s", e.Term, e.leader())
		if e.Missed > 0 {
			fmt.Fprintf(&b, ", after %d dropped events", e.Missed)
		}
	case EventLeader:
		fmt.Fprintf(&b, "%s in term %d", e.leader(), e.Term)
	case EventMembers:
		fmt.Fprintf(&b, "membership changed at entry %d", e.Index)
	case EventDisk:
		b.WriteString("the disk has recovered")
	case EventRepair:
		b.WriteString("repair complete")
	case EventPeer:
		fmt.Fprintf(&b, "member %x is back", uint64(e.Peer))
	case EventNotStarted:
		fmt.Fprintf(&b, "group %d lists this host, and is not started", e.Group)
	case EventLag:
		b.WriteString("caught up")
	case EventSnapshotTaken:
		fmt.Fprintf(&b, "snapshot of entry %d", e.Index)
	case EventSnapshotReceived:
		fmt.Fprintf(&b, "installed the leader's snapshot of entry %d", e.Index)
	default:
		fmt.Fprintf(&b, "event %d", e.Kind)
	}
	if e.Err == nil {
		return b.String()
	}
	if e.Kind == EventSnapshotTaken {
		return fmt.Sprintf("no %s: %s", b.String(), errprefix.Trim(e.Err))
	}
	return e.Err.Error()
}

func (e Event) leader() string {
	if e.Leader == 0 {
		return "no leader"
	}
	return "member " + e.Leader.Hex() + " leads"
}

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
	return n.feed.events(ctx, n.source)
}

// errorText returns the message of err for a Status field, or "" if err is nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
