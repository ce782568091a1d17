package balsa

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/host"
	"github.com/balsa-raft/balsa/raft"
)

// EventKind says what an Event is about. Later releases may have further kinds: ignore those that you do not know.
type EventKind uint8

const (
	// EventNow: no change, but the state now. It is the first event of each loop. It comes again if the loop was so
	// slow that Event.Missed events were left out.
	EventNow EventKind = iota
	// EventLeader: Event.Leader leads in Event.Term, as far as this member knows. Zero: it knows of no leader.
	EventLeader = EventKind(host.NoticeLeader)
	// EventMembers: Status.Members has changed, by the entry at Event.Index. This is in force from the moment when it
	// is in the log. A single change of the members can take several such steps.
	EventMembers = EventKind(host.NoticeMembers)
	// EventDisk: this member's disk is full, or it is stuck: Event.Err says so. The member goes on as long as it can.
	// Err is nil once the disk is well again. If it was full, that shows when the member next writes.
	EventDisk = EventKind(host.NoticeDisk)
	// EventLag: this member executes commands more than an ElectionTimeout after their commit. Event.Err is nil once it
	// has caught up. A member without a leader does not know whether it lags. If its state machine has lost its state,
	// Event.Err wraps ErrStateLost.
	EventLag = EventKind(host.NoticeLag)
	// EventSnapshotTaken: this member has written a snapshot of its state machine, as of Event.Index. If Event.Err is
	// set, it could not: the log is kept, and grows until a later snapshot succeeds.
	EventSnapshotTaken = EventKind(host.NoticeSnapshotTaken)
	// EventSnapshotReceived: this member lacked entries that the leader had no more, and continues from the leader's
	// snapshot as of Event.Index.
	EventSnapshotReceived = EventKind(host.NoticeSnapshotReceived)
	// EventStopped: this member has stopped. Event.Err is what Node.Err returns: it wraps ErrClosed, or ErrFailed and
	// mostly another one, such as ErrRemoved. It is the last event of a Node.
	EventStopped = EventSnapshotReceived + 1
)

// Event is a change that a member has noticed: see Node.Events.
type Event struct {
	Kind   EventKind
	At     time.Time    // by this member's wall clock
	Group  raft.GroupID // the group that it is about; Open starts member with group 1
	Term   Term         // of this member at that moment
	Leader NodeID       // at that moment, as far as this member knew; zero: it knew of none
	Index  Index        // the entry that the event is about; zero if it is about none
	Err    error        // what is wrong; nil if nothing is, or nothing is any more
	Missed int          // how many events were left out before this one: see EventNow
}

// String describes the event for people.
func (e Event) String() string {
	var b strings.Builder
	switch e.Kind {
	case EventNow:
		fmt.Fprintf(&b, "term %d, %s", e.Term, e.leader())
		if e.Missed > 0 {
			fmt.Fprintf(&b, ", after %d events that were left out", e.Missed)
		}
	case EventLeader:
		fmt.Fprintf(&b, "%s in term %d", e.leader(), e.Term)
	case EventMembers:
		fmt.Fprintf(&b, "the members have changed by entry %d", e.Index)
	case EventDisk:
		b.WriteString("the disk is well again")
	case EventLag:
		b.WriteString("caught up")
	case EventSnapshotTaken:
		fmt.Fprintf(&b, "snapshot of entry %d", e.Index)
	case EventSnapshotReceived:
		fmt.Fprintf(&b, "continues from the leader's snapshot of entry %d", e.Index)
	default:
		fmt.Fprintf(&b, "event %d", e.Kind)
	}
	if e.Err == nil {
		return b.String()
	}
	if e.Kind == EventSnapshotTaken {
		return fmt.Sprintf("no %s: %v", b.String(), e.Err)
	}
	return e.Err.Error()
}

func (e Event) leader() string {
	if e.Leader == 0 {
		return "no leader"
	}
	return "member " + e.Leader.Hex() + " leads"
}

// Events tells what happens to this member, from now on. The first event is EventNow, which comes at once. Each event
// comes with a Status:
//
//	for event, status := range node.Events(ctx) {
//		log.Println(event, status.Leader == status.ID)
//	}
//
// The loop ends when ctx does, or after EventStopped. There can be any number of loops, and each gets all events.
//
// What is promised:
//
//   - Events come in the order in which they happened. The Status is at least as new as its event, and may already say
//     what the next events will: it is the truth from which to go on, and Node.Status never falls behind it.
//   - Between the first Status and the events after it nothing is left out.
//   - A loop that is slow, or stands still, holds up nobody. The member keeps 256 events for it. If there are more,
//     they are left out, and instead comes an EventNow that says how many. EventStopped is never left out.
//   - A state that lasts only for a moment, such as a leader that steps down at once, may have no event.
//
// Events come from another goroutine than answers do. So ChangeMembers or Transfer may return before the loop has the
// events of what they did, or after it.
func (n *Node[C, R]) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return n.feed.events(ctx, n.source)
}

// said is an error as Status has it.
func said(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
