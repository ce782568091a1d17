package node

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

type EventKind uint8

const (
	EventResync           EventKind = iota
	EventLeader                     = EventKind(host.NoticeLeader)
	EventMembers                    = EventKind(host.NoticeMembers)
	EventDisk                       = EventKind(host.NoticeDisk)
	EventLag                        = EventKind(host.NoticeLag)
	EventSnapshotTaken              = EventKind(host.NoticeSnapshotTaken)
	EventSnapshotReceived           = EventKind(host.NoticeSnapshotReceived)
	EventStopped                    = EventSnapshotReceived + 1
	EventRepair                     = EventKind(host.NoticeRepair)
	EventPeer                       = EventRepair + 1
	EventNotStarted                 = EventPeer + 1
)

type Event struct {
	Kind   EventKind
	At     time.Time
	Group  raft.GroupID
	Term   Term
	Leader NodeID
	Index  Index
	Err    error
	Missed int
	Peer   NodeID
}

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

func (n *Node[C, R]) Events(ctx context.Context) iter.Seq2[Event, Status] {
	return n.feed.events(ctx, n.source)
}
