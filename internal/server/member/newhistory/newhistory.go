// Package newhistory starts a new history when a cluster may have lost writes: it logs the command that raises the
// revision above all that clients may have seen. rule.go has the rule, and ADR 48 the reasons.
//
// A member that has run before serves no client until its check has ended:
//
//   - The leader reads the archive, asks the voters for their Evidence, and applies the rule.
//   - So does a member that has evidence itself, without the archive. The leader may be of an earlier release.
//   - Any other member waits for the leader.
//
// A running member checks again if a copy starts while there is no leader, and if its uploader finds the archive ahead.
package newhistory

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
	"github.com/balsa-raft/balsa/internal/store/revclock"
)

// A leader's check gives up on an archive that has not responded after archiveSilence, and on any after archiveTimeout.
// Its uploader then finds a loss later.
const archiveSilence, archiveTimeout = 300 * time.Millisecond, 2 * time.Second

// LostArchiveEnd is the method of node.Node.
type LostArchiveEnd func(ctx context.Context, silence, limit time.Duration) (archive.Point, error)

// Starter starts a new history if one is due. It is safe for concurrent use. With a nil Starter, none is due.
type Starter struct {
	*part.Base
	Found   Directory      // in MemberDir
	lostEnd LostArchiveEnd // may be nil
	cluster uint64
	wake    chan struct{} // for Run

	turn     chan struct{}     // a semaphore for the checks
	recorded datadir.LossFacts // owned by the holder of turn

	isForced   atomic.Bool // until Start has succeeded
	isStarting atomic.Bool // until the first check has ended
	// checked is closed when the pending check ends. It is nil if there is none.
	checked atomic.Pointer[chan struct{}]

	mu       sync.Mutex
	own      Evidence
	archived int64 // see situation
}

// New returns a Starter.
func New(b *part.Base, found Directory, lostEnd LostArchiveEnd) *Starter {
	s := &Starter{
		Base: b, Found: found, lostEnd: lostEnd, cluster: b.Node.Status().Cluster,
		wake: make(chan struct{}, 1), turn: make(chan struct{}, 1), recorded: found.Loss,
	}
	s.own = Evidence{IsCopy: found.Provenance == datadir.IsCopy || s.recorded.WasReverted, DueIn: s.recorded.DueIn}
	s.isForced.Store(found.Forced.Into(s.cluster))
	if found.HasRun || s.own != (Evidence{}) {
		s.isStarting.Store(true)
		s.requestCheck()
	}
	return s
}

// isForcedFrom reports whether --force-new-cluster has made this cluster, while the store still has the history of
// another.
func (s *Starter) isForcedFrom(stored uint64) bool { return s.isForced.Load() && stored != s.cluster }

// IsOpen reports whether clients may write, and use the quorum. It never waits.
func (s *Starter) IsOpen() bool { return s == nil || s.checked.Load() == nil && !s.IsDue() }

// IsStarting reports whether the local state may be of an old history. It never waits.
func (s *Starter) IsStarting() bool { return s != nil && (s.isStarting.Load() || s.IsDue()) }

// IsDue reports whether the store of a restored or forced cluster still has the old history. It never waits.
func (s *Starter) IsDue() bool {
	if s == nil {
		return false
	}
	history := s.Store.NewHistoryStatus()
	//mutant:false 2 force-continues-the-old-history
	return history.IsDue() || s.isForcedFrom(history.Cluster)
}

// HasEvidence reports whether this member's own directory may be an older one.
func (s *Starter) HasEvidence() bool {
	return s.IsDue() || s.IsStarting() && s.evidence() != Evidence{}
}

// AwaitCheck waits until no check is pending.
func (s *Starter) AwaitCheck(ctx context.Context) error {
	if s == nil {
		return nil
	}
	if checked := s.checked.Load(); checked != nil {
		select {
		case <-*checked:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// requestCheck holds back clients until a check has ended.
func (s *Starter) requestCheck() {
	s.checked.CompareAndSwap(nil, new(make(chan struct{})))
	select {
	case s.wake <- struct{}{}:
	default:
	}
}

// Run makes the checks, until ctx ends.
func (s *Starter) Run(ctx context.Context) {
	var announcing sync.WaitGroup
	defer announcing.Wait()
	if s.evidence() != (Evidence{}) {
		announcing.Go(func() { s.announce(ctx) })
	}
	for {
		select {
		case <-s.wake:
		case <-ctx.Done():
			return
		}
		for s.settle(ctx) != nil && s.pause(ctx) {
		}
	}
}

// Start starts a new history if one is due, and marks the directory as the original. It needs a linearizable read
// first: a member that has not caught up may lack writes, or the request for a new history.
func (s *Starter) Start(ctx context.Context) error {
	if s == nil {
		return nil
	}
	if err := s.settle(ctx); err != nil {
		return err
	}
	s.MarkOriginal()
	if s.Found.Forced == (datadir.Forced{}) {
		return nil
	}
	s.isForced.Store(false) // or the ID of a later history would look like the old cluster's
	// With the file, the next force would take the log for incomplete, and end the leases.
	return datadir.RemoveForced(s.Files(), s.MemberDir)
}

// OnLoss is archive.Settings.OnLoss.
func (s *Starter) OnLoss(ctx context.Context, end archive.Point) error {
	s.noteLostEnd(end)
	if s.situation(nil).loss() != notDue {
		s.requestCheck()
	}
	if err := s.settle(ctx); err != nil {
		return err
	}
	if s.situation(nil).loss() != notDue { // a check that was just ending has missed it
		return s.OnLoss(ctx, end)
	}
	return nil
}

func (s *Starter) noteLostEnd(end archive.Point) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if end.Index != 0 {
		s.archived = max(s.archived, revclock.Bound(end.Time, end.Revision))
	}
}

// errChanged makes a check start over.
var errChanged = errors.New("the leader has changed during the check for lost writes")

// settle makes the pending check, if any, and lets the clients in.
func (s *Starter) settle(ctx context.Context) error {
	select {
	case s.turn <- struct{}{}:
		defer func() { <-s.turn }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if s.IsOpen() {
		return nil
	}
	if err := s.check(ctx); err != nil {
		return err
	}
	s.isStarting.Store(false)
	if checked := s.checked.Swap(nil); checked != nil {
		close(*checked)
	}
	return nil
}

// check applies the rule, or waits for the leader to do so.
func (s *Starter) check(ctx context.Context) error {
	if _, err := s.Node.Read(ctx, balsa.Linearizable); err != nil {
		return err
	}
	st := s.Node.Status()
	isLeader := st.Leader == st.ID
	heard, err := s.collect(ctx, isLeader)
	if err != nil {
		return err
	}
	now := s.situation(heard)
	v := decide(now)
	switch {
	case v.cause != notDue:
		err = s.start(ctx, v, now)
	case !isLeader:
		err = s.awaitLeader(ctx)
	}
	if err != nil {
		return err
	}
	//mutant:earlier evidence-erased-before-the-new-history
	s.eraseEvidence()
	return nil
}

// collect notes what the archive shows, and returns the evidence of the other voters.
func (s *Starter) collect(ctx context.Context, isLeader bool) (map[balsa.NodeID]Evidence, error) {
	if s.IsDue() || !isLeader && s.evidence() == (Evidence{}) {
		return nil, nil
	}
	if isLeader && s.lostEnd != nil {
		end, err := s.lostEnd(ctx, archiveSilence, archiveTimeout)
		if errors.Is(err, archive.ErrNotLeader) {
			return nil, errChanged
		}
		s.noteLostEnd(end) // the uploader reports other errors
	}
	heard := s.gather(ctx)
	if ctx.Err() != nil || s.situation(heard).loss() == notDue && s.evidence() == (Evidence{}) {
		return heard, ctx.Err()
	}
	// A member erases its evidence once a new history has started. This one has to see either.
	_, err := s.Node.Read(ctx, balsa.Linearizable)
	return heard, err
}

// evidence returns this member's.
func (s *Starter) evidence() Evidence {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.own.IsCopy && s.own.Since == 0 {
		if st := s.Node.Status(); st.Leader != 0 {
			s.own.Since = uint64(st.Term)
		}
	}
	return s.own
}

// eraseEvidence precedes the first client. Otherwise a crash would make the next start end that client's leases.
func (s *Starter) eraseEvidence() {
	if s.evidence() == (Evidence{}) {
		return
	}
	s.MarkOriginal()
	s.record(datadir.LossFacts{})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own = Evidence{}
}

// situation combines the evidence of other members with this member's state.
func (s *Starter) situation(heard map[balsa.NodeID]Evidence) situation {
	history, own := s.Store.NewHistoryStatus(), s.evidence()
	st := s.Node.Status() // after the history, whose term it bounds
	now := situation{
		isRestored: history.IsDue(), isForced: s.isForcedFrom(history.Cluster),
		forceMayLackWrites: !s.Found.Forced.HasEveryWrite,
		term:               uint64(st.Term), startedIn: termOf(history.Cluster, s.cluster, uint64(st.Term)),
	}
	_, now.compacted = s.Store.Revision()
	for _, m := range st.Members {
		w := witness{heard[m.ID], isVoter(m)}
		if m.ID == st.ID {
			w.Evidence = own
		}
		now.members = append(now.members, w)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now.archived = s.archived
	return now
}

// start logs the command.
func (s *Starter) start(ctx context.Context, v verdict, now situation) error {
	request := &kv.NewHistoryRequest{Cluster: s.cluster, EndLeases: v.endsLeases}
	if !now.isRestored && !now.isForced {
		request.Cluster = historyID(s.cluster, now.term)
		s.noteDue(v, now.term)
	}
	old, _ := s.Store.Revision()
	source, floor := max(old, now.archived), max(old, now.archived)
	if history := s.Store.NewHistoryStatus(); history.IsDue() {
		old, source = history.DueFrom, history.DueFrom
	}
	var isSure bool
	request.Revision, isSure = revclock.First(time.Now(), source, floor)
	result, err := s.Node.Propose(ctx, kv.Command{NewHistory: request})
	if err := errors.Join(err, result.Value.Err); err != nil {
		return err
	}
	revision, _ := s.Store.Revision() // another member's request may have come first
	s.Logger.Info("started a new history", "old-revision", old, "revision", revision)
	if !isSure {
		s.Logger.Warn("the clock is wrong or behind the new revision, so a later restore may reuse revisions",
			"advice", "check this host's clock, and see "+
				manual.URL("docs/operate/restore.md#revisions-after-a-restore"))
	}
	return nil
}

// noteDue keeps a verdict across a crash, after which the archive or another copy may be unreachable.
func (s *Starter) noteDue(v verdict, term uint64) {
	s.Logger.Warn("writes may be lost, so a new history raises the revision and ends all leases", "cause", v.cause,
		"advice", "see "+manual.URL("docs/operate/reverted-disk.md#when-a-new-history-starts"))
	//mutant:skip crash-loses-the-verdict
	s.record(datadir.LossFacts{WasReverted: s.recorded.WasReverted, DueIn: term})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.own.DueIn = term
}
