package process

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/host"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/survey"
	"github.com/balsa-raft/balsa/internal/protocol/lineage"
	"github.com/balsa-raft/balsa/raft"
)

// A member on 0.8.0 stops at a registration with a random session ID. So a process proposes those only once all members
// have confirmed that they support them. It asks them as they connect, and stores the result: at the first
// registration, one of them may be down. See ADR 9.

// sessionCheckInterval is the time between two checks, until one has succeeded.
const sessionCheckInterval = 5 * time.Second

// sessionIDs is what a process knows about the members' support for random session IDs.
type sessionIDs struct {
	areRandom atomic.Bool
	checkDue  chan struct{} // capacity 1

	mu        sync.Mutex
	awaited   chan struct{} // closed when the check for which registrations wait has ended
	awaitedAt raft.Index    // the configuration for which that check was requested
	unstarted chan struct{} // awaited, until that check starts
}

func (s *sessionIDs) init(areRandom bool) {
	s.areRandom.Store(areRandom)
	s.checkDue = make(chan struct{}, 1)
}

func (s *sessionIDs) requestCheck() {
	select {
	case s.checkDue <- struct{}{}:
	default:
	}
}

// AllowsRandomSessionIDs reports whether all members are known to support random session IDs.
func (p *Process) AllowsRandomSessionIDs() bool { return p.sessionIDs.areRandom.Load() }

// AwaitSessionSupportCheck updates AllowsRandomSessionIDs. A linearizable read must precede it. It waits for only one
// check of each configuration, or a member that drops all packets would delay every registration.
func (p *Process) AwaitSessionSupportCheck(ctx context.Context) error {
	s, at := &p.sessionIDs, p.Members.Configuration().Index
	s.mu.Lock()
	if s.unstarted == nil && (s.awaited == nil || s.awaitedAt != at) {
		s.awaited, s.awaitedAt = make(chan struct{}), at
		s.unstarted = s.awaited
		s.requestCheck()
	}
	ended := s.awaited
	s.mu.Unlock()
	select {
	case <-ended:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	case <-p.Ctx.Done():
		return host.ErrClosed
	}
}

// WatchSessionSupport runs the checks until the process stops.
func (p *Process) WatchSessionSupport() {
	s := &p.sessionIDs
	for {
		var retry <-chan time.Time
		if !s.areRandom.Load() {
			retry = time.After(sessionCheckInterval)
		}
		select {
		case <-s.checkDue:
		case <-retry:
		case <-p.Ctx.Done():
			return
		}
		s.mu.Lock()
		awaited := s.unstarted
		s.unstarted = nil
		s.mu.Unlock()
		p.checkSessionSupport(awaited != nil)
		if p.Ctx.Err() != nil { // the queries were canceled, so the registrations must fail
			return
		}
		if awaited != nil {
			close(awaited)
		}
	}
}

// checkSessionSupport asks all other members. isCurrent says that this member's configuration is up to date.
func (p *Process) checkSessionSupport(isCurrent bool) {
	members, connectedAt := p.Members.Configuration().Members, p.Transport.ConnectedAt()
	check := sessionSurvey{
		cluster: p.Host.Identity().ClusterID, self: p.config.ID, members: members, isCurrent: isCurrent,
	}
	addresses := make([]string, len(members))
	for i, m := range members {
		if m.ID != p.config.ID {
			addresses[i] = cmp.Or(connectedAt[m.ID], p.config.Addresses[m.ID], m.Address)
		}
	}
	taken := survey.Take(p.Ctx, survey.Config{Transport: p.Transport, RTT: p.config.RTT}, survey.Own{}, addresses)
	for _, address := range addresses {
		check.replies = append(check.replies, taken.At(address))
	}
	before := p.AllowsRandomSessionIDs()
	now := check.allowsRandomIDs(before)
	if now == before || p.Ctx.Err() != nil {
		return
	}
	p.sessionIDs.areRandom.Store(now)
	if err := datadir.UpdateFacts(p.stage, p.config.Dir, p.setSessionSupport); err != nil {
		p.config.Logger.Warn("failed to record whether all members support random session IDs; "+
			"the next start asks them again", "error", err)
	}
}

func (p *Process) setSessionSupport(f *datadir.Facts) {
	f.ThisStart.RandomSessionIDs = p.AllowsRandomSessionIDs()
}

// sessionSurvey is the result of one check.
type sessionSurvey struct {
	cluster   uint64
	self      raft.NodeID
	members   []raft.Member
	replies   []survey.Reply // in the order of members
	isCurrent bool
}

// allowsRandomIDs returns the new state. Silence is no evidence of an old member, so it keeps an earlier confirmation.
func (s sessionSurvey) allowsRandomIDs(wasConfirmed bool) bool {
	allConfirm := len(s.members) > 0 // a member that joins knows none at first
	for i, m := range s.members {
		switch r := s.replies[i]; {
		case m.ID == s.self:
		case r.Phase == "": // it has not responded
			hasNeverStarted := s.isCurrent && m.Incarnation == 0
			allConfirm = allConfirm && hasNeverStarted
		case !r.IsRunning() || r.Cluster != s.cluster:
			allConfirm = false
		// Without a configuration, it may be a member of any release that waits for its replacement.
		case r.Release == "" && r.HasLog():
			return false
		case r.Release == "" || r.Member != m.ID:
			allConfirm = false
		default:
			wasConfirmed = wasConfirmed || r.RandomSessionIDs
			// If the lists differ, this member may not have learned yet that an old one was added.
			allConfirm = allConfirm && slices.EqualFunc(s.members, r.Members, isSameMember)
		}
	}
	return wasConfirmed || allConfirm
}

func isSameMember(own raft.Member, theirs lineage.Listed) bool { return own.ID == theirs.ID }
