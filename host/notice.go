package host

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/raft"
)

// NoticeKind says what a Notice is about.
type NoticeKind uint8

const (
	// NoticeLeader: another member leads, or the same one in a later term, or none is known any more.
	NoticeLeader NoticeKind = iota + 1
	// NoticeMembers: the configuration at Index is in force.
	NoticeMembers
	// NoticeDisk: Err says what is wrong with the disk. It is nil once nothing is.
	NoticeDisk
	// NoticeLag: Err says how far this member is behind. It is nil once the member has caught up.
	NoticeLag
	// NoticeSnapshotTaken: this member has written a snapshot of its own state at Index, or has failed to: then Err
	// says why.
	NoticeSnapshotTaken
	// NoticeSnapshotReceived: the leader's snapshot at Index has taken the place of this member's log.
	NoticeSnapshotReceived
	_ // balsa.EventStopped has this number
	// NoticeRepair: Err describes the corruption that this member is repairing. It is nil once the repair is complete.
	NoticeRepair
	_ // balsa.EventPeer has this number
)

// Notice is a change of a group's state on this member that its program may want to know of.
type Notice struct {
	Kind   NoticeKind
	Term   raft.Term
	Leader raft.NodeID // of Term; zero while none is known
	Index  raft.Index
	Err    error
}

// notify tells Config.Notify, if it is set. What the notice says is in Group.Status by then.
func (g *Group) notify(kind NoticeKind, i raft.Index, err error) {
	if tell := g.host.config.Notify; tell != nil {
		tell(g.id, Notice{kind, raft.Term(g.term.Load()), raft.NodeID(g.leader.Load()), i, err})
	}
}

// outline is what the program was told of the core's state last. Owned by the shard.
type outline struct {
	leader     raft.NodeID
	leaderTerm raft.Term  // zero without a leader
	members    raft.Index // of the configuration
	disk       *error
}

func outlineOf(s *raft.Status) outline {
	o := outline{leader: s.Leader, members: s.Configuration.Index}
	if s.Leader != 0 {
		o.leaderTerm = s.Term
	}
	return o
}

var (
	errDiskStuck = condition.Sentinel(condition.DiskStalled,
		"balsa: the disk is stalled: one write has taken longer than an election timeout")
	errLags = errors.New("balsa: this member lags: it applies commands more than an election timeout after " +
		"their commit, because its disk, state machine or connection to the leader is slow")
	errAwaitsState = errorf("balsa: %w, and applies nothing until it has restored a snapshot from another member: "+
		"start a member that has the state; if none has, restore a backup", ErrStateLost)
)

// tellChanges notifies the program of what has changed since the last call. The shard calls it after each step of the
// group, once others can see the state that the step has led to.
func (g *Group) tellChanges(events []raft.Event) {
	if g.host.config.Notify == nil {
		return
	}
	was, is := g.outline, outlineOf(&g.status) // only the shard writes status
	if is.leader != was.leader || is.leaderTerm != was.leaderTerm {
		g.notify(NoticeLeader, 0, nil)
	}
	for _, e := range events {
		switch e.Kind {
		case raft.EventInstalled:
			g.notify(NoticeSnapshotReceived, e.Index, nil)
		case raft.EventStalled:
			g.diskStuck.Store(true)
		case raft.EventStallEnded:
			g.diskStuck.Store(false)
		}
	}
	if is.members != was.members {
		g.notify(NoticeMembers, is.members, nil)
	}
	if is.disk = g.diskError(); is.disk != was.disk {
		g.notify(NoticeDisk, 0, valueOf(is.disk))
	}
	g.outline = is
	if g.lag.follow(g) {
		g.notify(NoticeLag, g.lag.committed, g.lagError())
	}
}

// diskError says what is wrong with the disk, though this member goes on: it is stuck, or the log finds no room for
// files that it will need soon. Pointers are compared, because errors of an embedder's file system may not be
// comparable.
func (g *Group) diskError() *error {
	if g.diskStuck.Load() {
		return &errDiskStuck
	}
	return g.host.unprepared.Load()
}

func valueOf(err *error) error {
	if err == nil {
		return nil
	}
	return *err
}

// lag says whether this member executes what is committed within an election timeout.
type lag struct {
	late atomic.Bool

	// Owned by the shard.
	committed raft.Index    // the last entry that is, as far as this member or its leader knows
	awaited   raft.Index    // one that is committed, and was not executed at since; zero: there was none
	since     time.Duration // by the shard's clock
	lateAt    time.Duration // when awaited was last late
}

// follow takes in how far this member is now. It reports whether late has changed. A member that is late again and
// again is late all the time.
func (l *lag) follow(g *Group) bool {
	now, timeout := g.host.shard.now, time.Duration(g.raft.ElectionTicks())*g.host.config.Tick
	l.committed = max(l.committed, g.status.CommitIndex)
	if executed := g.Executed(); executed >= l.awaited {
		l.awaited, l.since = 0, now
		if l.committed > executed {
			l.awaited = l.committed
		}
	}
	late := l.late.Load()
	switch {
	case g.refill.lacks.Load(), l.awaited > 0 && now-l.since > timeout:
		l.lateAt, late = now, true
	case now-l.lateAt > 2*timeout:
		late = false
	}
	return l.late.Swap(late) != late
}

// lagError is nil unless this member lags.
func (g *Group) lagError() error {
	if g.refill.lacks.Load() {
		return errAwaitsState
	}
	if g.lag.late.Load() {
		return errLags
	}
	return nil
}

// Outcomes counts proposals that were made on this member since the start, by their outcome.
type Outcomes struct{ Applied, Refused, Unknown uint64 }

// count takes in the outcome of one.
func (o *Outcomes) count(err error) {
	switch {
	case err == nil, errors.Is(err, ErrAnswerLost): // it was executed
		o.Applied++
	case errors.Is(err, ErrUnknownOutcome):
		o.Unknown++
	default:
		o.Refused++
	}
}

// countRefused counts a proposal that was refused at once.
func (g *Group) countRefused() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.outcomes.Refused++
}
