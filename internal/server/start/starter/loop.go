package starter

import (
	"cmp"
	"context"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
)

// run returns as soon as the member runs, which may be before there is a leader: see instance.Server.Ready. An error
// that an operator can act on has a condition.Kind, and says what to do.
func (s *starter) run(ctx context.Context) (*Member, error) {
	defer s.waiter.ClosePeers()
	for s.running == nil {
		err := s.advance(ctx)
		if s.running == nil {
			err = s.attempt.RetryOrFail(ctx, err)
		}
		s.attempt.Unlock()
		if err != nil {
			s.flushLog()
			return nil, s.explain(cmp.Or(ctx.Err(), err), s.last.endpoints)
		}
	}
	s.earlier.hasRun = true
	return newWatchedMember(s), nil
}

// advance takes one step. Each step starts over, because an action or an operator may have changed the directory.
func (s *starter) advance(ctx context.Context) error {
	if err := ctx.Err(); err != nil {
		return err
	}

	// Locate the member's files, and lock them.
	dir, err := datadir.MemberDir(s.attempt.Files(), s.Dir)
	if err == nil {
		err = s.attempt.Lock(dir)
	}
	if s.attempt.MayAwaitLock(err) {
		return s.pause(ctx, startup.Step{Decision: awaitLock}, err)
	}
	if err != nil {
		return err
	}

	// Inspect them.
	state, err := s.inspect()
	if err != nil {
		return err
	}
	if s.attempt.ShouldCheckPeers() {
		if err := s.checkPeerReleases(ctx, s.attempt.Files(), state); err != nil {
			return err
		}
	}
	// A new link to --wal-dir leads to files that the inspection has not seen.
	if hasChanged, err := s.link(state); hasChanged || err != nil {
		return err
	}

	// Survey, decide and act. The survey is the action Ask, because it runs without the lock: the next step has its
	// verdict. An action that needs the lock is likewise decided again under it.
	step := s.attempt.Decide()
	if step.LacksLock() || ctx.Err() != nil {
		return nil
	}
	if err := s.prepareConversion(step); err != nil {
		return err
	}
	s.begin(step)
	return s.act(ctx, step)
}

var awaitLock = startup.Decision{Action: startup.Wait, Condition: condition.Restarting}

// act carries out a step's action.
func (s *starter) act(ctx context.Context, step startup.Step) error {
	switch step.Action {
	case startup.Ask:
		return s.record(s.ask(ctx))
	case startup.Add:
		return s.record(s.add(ctx))
	case startup.Wait:
		return s.pause(ctx, step, s.attempt.WaitCause(step))
	case startup.Migrate:
		return s.migrate(ctx)
	case startup.Move:
		return s.move(ctx, step)
	case startup.Restore:
		return s.restore(ctx)
	case startup.Force:
		return s.force(ctx, step)
	case startup.Fence:
		return s.fence(step)
	case startup.SetAside:
		return s.setAside(step)
	case startup.Replace:
		return s.replaceOnce(ctx, step)
	case startup.Bootstrap, startup.Join, startup.Run, startup.Resume:
		return s.attempt.FailedToOpen(step, s.open(ctx, step))
	}
	return s.attempt.ExitError(step)
}
