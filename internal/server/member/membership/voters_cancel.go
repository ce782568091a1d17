package membership

import (
	"context"
	"slices"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// How long each step of a switchover may take. By the clock, a member that was paused would act on an old status, and
// reverse a switchover that is complete.
const (
	ticksPerElection = 10
	pendingTicks     = 3 * ticksPerElection
	// Without the new voters, the leader of a joint configuration steps down after an election timeout. Nobody can
	// roll it back then.
	jointTicks = 7
	// outcomeTicks is how much longer than other requests a switchover waits, so that it learns of a cancellation.
	outcomeTicks = 5 * ticksPerElection
)

func (s *Manager) switchTick() time.Duration { return s.ElectionTimeout / ticksPerElection }

// CancelStuckSwitchovers runs until ctx ends. Without it, a switchover to a site that has just failed would take effect
// whenever that site returns. The leader cancels, because the member that took the request may have failed too.
func (s *Manager) CancelStuckSwitchovers(ctx context.Context, node part.EventSource) {
	for _, st := range node.Events(ctx) {
		for part.IsSwitching(st) && ctx.Err() == nil && s.Node.Err() == nil {
			s.superviseStep(ctx, st)
			st = s.Node.Status()
		}
	}
}

// superviseStep returns when the switchover has left the step that first shows.
func (s *Manager) superviseStep(ctx context.Context, first node.Status) {
	leads := first.Leader == first.ID
	for ticks := 1; wakeup.Sleep(ctx, s.switchTick()) && s.isAtStep(first); ticks++ {
		switch {
		case !leads:
		case isJoint(first):
			if ticks >= jointTicks {
				s.cancelSwitchover(ctx, first)
			}
		case ticks >= pendingTicks:
			if s.isUpToDate(ctx) && s.isAtStep(first) { // a member that is cut off may have missed the later steps
				s.cancelSwitchover(ctx, first)
			}
		}
	}
}

func isJoint(switching node.Status) bool {
	return !slices.Equal(switching.VotersBefore, votersOf(switching))
}

func (s *Manager) isAtStep(first node.Status) bool {
	st := s.Node.Status()
	return part.IsSwitching(st) && st.Stopped == nil && st.MembersVersion == first.MembersVersion &&
		st.Leader == first.Leader && isJoint(st) == isJoint(first)
}

func (s *Manager) isUpToDate(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, s.ElectionTimeout)
	defer cancel()
	_, err := s.Node.Read(ctx, balsa.Linearizable)
	return err == nil
}

func (s *Manager) cancelSwitchover(ctx context.Context, st node.Status) {
	ctx, cancel := context.WithTimeout(ctx, s.ElectionTimeout)
	defer cancel()
	waits := etcdapi.WithMemberNames(s.Store, s.Node.Status().MembersPending)
	if err := s.Node.ChangeMembers(ctx, switchTo(st, st.VotersBefore)); err != nil {
		s.Logger.Debug("failed to cancel the change of the voters; will retry", "error", err)
		return
	}
	s.Logger.Warn("canceled the change of the voters, because it made no progress", "waited", waits)
}
