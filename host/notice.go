package host

import (
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/snapshot"
)

// NoticeKind is the type of a Notice.
type NoticeKind uint8

const (
	// NoticeLeader: the leader or its term has changed, or the leader is no longer known.
	NoticeLeader NoticeKind = iota + 1
	// NoticeMembers: the configuration at Index is in force.
	NoticeMembers
	// NoticeDisk: Err describes a disk problem. It is nil once the problem has cleared.
	NoticeDisk
	// NoticeLag: Err reports that this member lags. It is nil once the member has caught up.
	NoticeLag
	// NoticeSnapshotTaken: this member has written a local snapshot at Index, or has failed to with Err.
	NoticeSnapshotTaken
	// NoticeSnapshotReceived: the leader's snapshot at Index has replaced this member's log.
	NoticeSnapshotReceived
	_ // balsa.EventStopped has this number
	// NoticeRepair: Err describes the corruption that this member is repairing. It is nil once the repair is complete.
	NoticeRepair
	_ // balsa.EventPeer has this number
)

// Notice reports to the application a change of a group's state on this member.
type Notice struct {
	Kind   NoticeKind
	Term   raft.Term
	Leader raft.NodeID // the leader of Term; zero if unknown
	Index  raft.Index
	Err    error
}

// notify calls Config.Notify, if it is set. Group.Status must already reflect the change.
func (g *Group) notify(kind NoticeKind, i raft.Index, err error) {
	if callback := g.host.config.Notify; callback != nil {
		callback(g.id, Notice{kind, raft.Term(g.term.Load()), raft.NodeID(g.leader.Load()), i, err})
	}
}

// notifiedState is the core's state as last reported to the application. Owned by the shard.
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

var (
	errDiskStuck = condition.Sentinel(condition.DiskStalled,
		"balsa: the disk is stalled: one write has taken longer than an election timeout")
	errLags = errors.New("balsa: this member lags: it applies commands more than an election timeout after " +
		"their commit, because its disk, state machine or connection to the leader is slow")
	errAwaitsState = errorf("balsa: %w, and applies nothing until it has restored a snapshot from another member: "+
		"start a member that has the state; if none has, restore a backup", ErrStateLost)
)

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

// diskError returns a disk problem that does not stop this member: the disk is stalled, or has no free space for the
// next WAL segment. It returns a pointer, because the errors of an embedder's file system may not be comparable.
func (g *Group) diskError() *error {
	if g.diskStuck.Load() {
		return &errDiskStuck
	}
	return g.host.prepareErr.Load()
}

func valueOf(err *error) error {
	if err == nil {
		return nil
	}
	return *err
}

// lag tracks whether this member applies committed entries within an election timeout.
type lag struct {
	committed raft.Index    // the highest commit index that this member or its leader knows
	awaited   raft.Index    // an index that was committed but not applied at time since; zero if there was none
	since     time.Duration // by the shard's clock
	lateAt    time.Duration // when awaited was last late
}

// update records this member's progress, and reports whether lagging has changed. That is cleared only after two election
// timeouts without lag, so that it does not flap.
func (l *lag) update(g *shardGroup) bool {
	now, timeout := g.shard.now, time.Duration(g.raft.ElectionTicks())*g.host.config.Tick
	l.committed = max(l.committed, g.shared.status.CommitIndex)
	if applied := g.shared.Executed(); applied >= l.awaited {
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

// lagError is nil unless this member lags.
func (g *Group) lagError() error {
	if g.recovery.stateLost.Load() {
		return errAwaitsState
	}
	if g.lagging.Load() {
		return errLags
	}
	return nil
}

// Outcomes counts proposals that were made on this member since the start, by their outcome.
type Outcomes struct{ Applied, Refused, Unknown uint64 }

// count records the outcome of one proposal.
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
		h.progressMu.Lock()
		defer h.progressMu.Unlock()
		h.config.Progress(Progress{phase, done, total})
	}
}

// replayProgress is the progress of replaying the entries that were in the log at the start.
type replayProgress struct {
	after, last raft.Index
	term        raft.Term // the term of entry last
	done        bool
}

// startReplay records the range of entries to replay.
func (g *applierGroup) startReplay(s raft.LogState) {
	g.replay = replayProgress{after: s.Applied, last: s.Last}
	if n := len(s.Runs); n > 0 {
		g.replay.term = s.Runs[n-1].Term
	}
	if s.Last <= s.Applied {
		g.replay.done = true
		g.host.reportProgress(ExecutingLog, 0, 0)
	}
}

// reportReplayed reports to Config.Progress that all entries up to i, of term t, are applied.
func (g *applierGroup) reportReplayed(i raft.Index, t raft.Term) {
	e := &g.replay
	if e.done {
		return
	}
	total := int64(e.last - e.after)
	// An entry of a later term shows that the entries that are not applied yet were replaced.
	e.done = i >= e.last || t > e.term
	if e.done {
		g.host.reportProgress(ExecutingLog, total, total)
		return
	}
	g.host.reportProgress(ExecutingLog, int64(i-e.after), total)
}

// progressReader wraps a snapshot's reader, and reports how much was read.
type progressReader struct {
	io.Reader
	report      func(phase Phase, done, total int64)
	done, total int64
}

// Read implements io.Reader.
func (c *progressReader) Read(b []byte) (int, error) {
	n, err := c.Reader.Read(b)
	c.done += int64(n)
	done := c.done
	if r, ok := c.Reader.(*snapshot.Reader); ok && r.Meta().Compressed {
		done = r.Offset() // total is the size of the file
	}
	// Completion is reported only when the state machine is restored, which may be long after the last byte was read.
	c.report(RestoringSnapshot, min(done, c.total-1), c.total)
	return n, err
}
