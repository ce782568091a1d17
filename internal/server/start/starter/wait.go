package starter

import (
	"context"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
)

const waitPause = 250 * time.Millisecond

// pause is the action Wait.
func (s *starter) pause(ctx context.Context, step startup.Step, cause error) error {
	defer s.attempt.Waited(ctx)
	return s.wait(ctx, step, cause)
}

// wait publishes the cause, and sleeps for a moment.
func (s *starter) wait(ctx context.Context, step startup.Step, cause error) error {
	if step.Condition == condition.Bootstrapping {
		return s.waitForBootstrap(ctx, cause)
	}
	kind, message := step.Condition, "cannot join yet; retrying"
	switch {
	case kind == condition.Restarting:
		message = "waiting for the lock of the data directory"
	case kind == condition.Reverted:
		message = "waiting for the other members, because this data directory was reverted"
	case kind == condition.NoWAL:
		message = "waiting for the WAL's disk, or for another member"
	case kind == condition.Recovering:
		message = "waiting for the recovered cluster to start"
	case step.State.Kind != datadir.Empty || kind == condition.Replacing:
		kind, message = condition.Replacing, "waiting to replace this member's data directory"
	default:
		kind = condition.Joining
	}
	if s.waiter.WaitFor(kind, cause) {
		s.Logger.Warn(message, "cause", cause.Error(), "advice", kind.Refine(cause).Remedy(s.describe(nil)).String())
	}
	err := s.waiter.ServePeers(s.servePeer)
	if s.last.peers == startup.Namesake {
		wakeup.Sleep(ctx, surveyPause)
	} else {
		wakeup.Sleep(ctx, waitPause)
	}
	return err
}
