package host

import (
	"errors"
	"fmt"
	"io"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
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
	// NoticeSnapshotReceived: the leader's snapshot at Index has replaced this member's log.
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

// notify calls Config.Notify, if it is set. What the notice says is in Group.Status by then.
func (g *Group) notify(kind NoticeKind, i raft.Index, err error) {
	if tell := g.host.config.Notify; tell != nil {
		tell(g.id, Notice{kind, raft.Term(g.term.Load()), raft.NodeID(g.leader.Load()), i, err})
	}
}

// outline is the core's state as last reported to the application. Owned by the shard.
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

// notifyChanges notifies the program of what has changed since the last call. The shard calls it after each step of the
// group, once others can see the state that the step has led to.
func (g *shardSide) notifyChanges(events []raft.Event) {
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
	if g.lag.follow(g.Group) {
		g.notify(NoticeLag, g.lag.committed, g.lagError())
	}
}

// diskError says what is wrong with the disk, though this member goes on: it is stuck, or the log has no free space for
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

// lag says whether this member applies what is committed within an election timeout.
type lag struct {
	late atomic.Bool

	// Owned by the shard.
	committed raft.Index    // the last entry that is, as far as this member or its leader knows
	awaited   raft.Index    // one that is committed, and was not applied at since; zero: there was none
	since     time.Duration // by the shard's clock
	lateAt    time.Duration // when awaited was last late
}

// follow takes in how far this member is now. It reports whether late has changed. A member that is late again and
// again is late all the time.
func (l *lag) follow(g *Group) bool {
	now, timeout := g.host.shard.now, time.Duration(g.onShard.raft.ElectionTicks())*g.host.config.Tick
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
	case err == nil, errors.Is(err, ErrAnswerLost): // it was applied
		o.Applied++
	case errors.Is(err, ErrUnknownOutcome):
		o.Unknown++
	default:
		o.Refused++
	}
}

// countRejected counts a proposal that was rejected at once.
func (g *Group) countRejected() {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.outcomes.Refused++
}

// Phase is a step of recovery at startup that can be slow. The constants are in chronological order.
type Phase int

const (
	// ReadingLog is counted in bytes of the WAL.
	ReadingLog Phase = iota
	// RestoringSnapshot is counted in bytes of the snapshot. It also occurs later, for a snapshot from the leader.
	RestoringSnapshot
	// ReadingEntries is the scan for membership changes, counted in entries after the snapshot.
	ReadingEntries
	// ExecutingLog is the replay of the same entries. It starts when this member learns from a leader that they are
	// committed.
	ExecutingLog
	// Phases is the number of phases.
	Phases int = iota
)

// Progress is the progress of a phase, which is complete when Done equals Total.
type Progress struct {
	Phase       Phase
	Done, Total int64
}

// String returns a human-readable description.
func (p Progress) String() string {
	percent := 100 * p.Done / max(p.Total, 1)
	switch p.Phase {
	case ReadingLog:
		return fmt.Sprintf("reading the log: %d%% of %d MiB", percent, p.Total>>20)
	case RestoringSnapshot:
		return fmt.Sprintf("restoring the snapshot: %d%% of %d MiB", percent, p.Total>>20)
	case ReadingEntries:
		return fmt.Sprintf("scanning the log for membership changes: %d%% of %d entries", percent, p.Total)
	}
	return fmt.Sprintf("replaying the log: %d%% of %d entries", percent, p.Total)
}

// reportProgress calls Config.Progress, if there is one.
func (h *Host) reportProgress(phase Phase, done, total int64) {
	if h.config.Progress != nil {
		h.telling.Lock()
		defer h.telling.Unlock()
		h.config.Progress(Progress{phase, done, total})
	}
}

// execution is the progress of replaying the entries that were in the log at the start.
type execution struct {
	after, last raft.Index
	term        raft.Term // of the last one
	over        bool
}

// awaitApply notes what was in the log at the start.
func (g *applierSide) awaitApply(s raft.LogState) {
	g.execution = execution{after: s.Applied, last: s.Last}
	if n := len(s.Runs); n > 0 {
		g.execution.term = s.Runs[n-1].Term
	}
	if s.Last <= s.Applied {
		g.execution.over = true
		g.host.reportProgress(ExecutingLog, 0, 0)
	}
}

// reportReplayed reports to Config.Progress that all entries up to i, of term t, are applied.
func (g *applierSide) reportReplayed(i raft.Index, t raft.Term) {
	e := &g.execution
	if e.over {
		return
	}
	total := int64(e.last - e.after)
	// An entry of a later term shows that the entries that are not applied yet were replaced.
	if e.over = i >= e.last || t > e.term; e.over {
		g.host.reportProgress(ExecutingLog, total, total)
		return
	}
	g.host.reportProgress(ExecutingLog, int64(i-e.after), total)
}

// counted is a snapshot's reader that reports how much was read.
type counted struct {
	io.Reader
	tell        func(phase Phase, done, total int64)
	done, total int64
}

// Read implements io.Reader.
func (c *counted) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.done += int64(n)
	done := c.done
	if r, ok := c.Reader.(*snapshot.Reader); ok && r.Meta().Compressed {
		done = r.Offset() // total is the size of the file
	}
	// The end is not reported here, but when the state machine is restored. That may be long after the last byte
	// was read.
	c.tell(RestoringSnapshot, min(done, c.total-1), c.total)
	return n, err
}
