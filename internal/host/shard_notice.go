package host

import (
	"time"

	"github.com/balsa-raft/balsa/raft"
)

// notifiedState is the core's state as last reported to the application.
type notifiedState struct {
	leader     raft.NodeID
	leaderTerm raft.Term  // zero without a leader
	members    raft.Index // index of the configuration
	disk       *error
}

func notifiedStateOf(s *raft.Status) notifiedState {
	o := notifiedState{leader: s.Leader, members: s.Configuration.Index}
	if s.Leader != 0 {
		o.leaderTerm = s.Term
	}
	return o
}

// notifyChanges notifies the application of the changes since the last call. The shard calls it after each step of the
// group, once the resulting state is published.
func (g *shardGroup) notifyChanges(events []raft.Event) {
	if g.host.config.Notify == nil {
		return
	}
	was, is := g.notified, notifiedStateOf(&g.shared.status) // only the shard writes status
	if is.leader != was.leader || is.leaderTerm != was.leaderTerm {
		g.shared.notify(NoticeLeader, 0, nil)
	}
	for _, e := range events {
		switch e.Kind {
		case raft.EventInstalled:
			g.shared.notify(NoticeSnapshotReceived, e.Index, nil)
		case raft.EventStalled:
			g.shared.diskStuck.Store(true)
		case raft.EventStallEnded:
			g.shared.diskStuck.Store(false)
		}
	}
	if is.members != was.members {
		g.shared.notify(NoticeMembers, is.members, nil)
	}
	is.disk = g.shared.diskError()
	if is.disk != was.disk {
		g.shared.notify(NoticeDisk, 0, valueOf(is.disk))
	}
	g.notified = is
	if g.lag.update(g) {
		g.shared.notify(NoticeLag, g.lag.committed, g.shared.lagError())
	}
}

// lag tracks whether this member applies committed entries within an election timeout.
type lag struct {
	committed raft.Index    // the highest commit index that this member or its leader knows
	awaited   raft.Index    // an index that was committed but not applied at time since; zero if there was none
	since     time.Duration // by the shard's clock
	lateAt    time.Duration // when awaited was last late
}

// update records this member's progress, and reports whether lagging has changed. That is cleared only after two
// election timeouts without lag, so that it does not flap.
func (l *lag) update(g *shardGroup) bool {
	now, timeout := g.shard.now, time.Duration(g.raft.ElectionTicks())*g.host.config.Tick
	l.committed = max(l.committed, g.shared.status.CommitIndex)
	if applied := g.shared.AppliedIndex(); applied >= l.awaited {
		l.awaited, l.since = 0, now
		if l.committed > applied {
			l.awaited = l.committed
		}
	}
	late := g.shared.lagging.Load()
	switch {
	case g.shared.recovery.stateLost.Load(), l.awaited > 0 && now-l.since > timeout:
		l.lateAt, late = now, true
	case now-l.lateAt > 2*timeout:
		late = false
	}
	return g.shared.lagging.Swap(late) != late
}
