package starter

import (
	"context"
	"errors"
	"time"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/server/listener/waiting"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/platform"
	"github.com/balsa-raft/balsa/vfs"
)

// supervisor restarts one member after each failure that a restart can fix, and serves its ports in the meantime.
type supervisor struct {
	*loader.Server
	ports    *waiting.Ports
	notifier *tracker
	earlier  earlierStarts

	pause       time.Duration // the last backoff delay
	restartedAt time.Time
	discardedAt time.Time
}

// run runs the member until ctx is done, or until it needs an operator.
func (s *supervisor) run(ctx context.Context) error {
	for _, w := range s.Place.Warnings(&s.Settings) {
		s.Logger.Warn(w)
	}
	for {
		restarts, err := s.runOnce(ctx)
		// The fence is written while the member stops. Without it, the member would serve the old cluster again.
		lacksFence := condition.Of(err) == condition.Fenced && s.inspect().Kind != datadir.Fenced
		lacksMarker := condition.Of(err) == condition.BootstrappedTwice && s.inspect().Kind != datadir.BootstrappedTwice
		if !restarts || lacksFence || lacksMarker {
			return err
		}
		if s.await(ctx, err) != nil {
			return nil
		}
		s.notifier.Reopening()
	}
}

func (s *supervisor) runOnce(ctx context.Context) (restarts bool, _ error) {
	m, err := newStarter(ctx, s.Server, s.ports, s.notifier, &s.earlier).run(ctx)
	if err != nil {
		restarts = ctx.Err() == nil && platform.IsDiskFull(err)
		s.notifier.Stopping(err, restarts)
		if ctx.Err() != nil {
			err = nil // stopped before it was open
		}
		return restarts, err
	}
	s.notifier.Follow(m)
	err = m.Wait(ctx)
	restarts = s.mayRestart(err) || s.hasLostDirectory(err)
	s.notifier.Stopping(err, restarts)
	s.takeOverPorts(err, restarts)
	if err != nil {
		return restarts, errors.Join(err, m.Close())
	}
	s.Logger.Info("stopping")
	defer s.Logger.Info("stopped")
	return false, m.Close()
}

// takeOverPorts precedes the member's Close, which may be slow on a failing disk. Meanwhile new clients must fail over,
// and not wait in the backlog.
func (s *supervisor) takeOverPorts(cause error, restarts bool) {
	if !restarts {
		s.ports.CloseOnReturn()
		return
	}
	reason := condition.Waiting(condition.Restarting, errors.New(restartsToRepair))
	if platform.IsDiskFull(cause) {
		reason = condition.Waiting(condition.DiskFull, errors.New(waitsForSpace))
	}
	s.ports.ServeProbes(func() error { return reason })
}

// These are the reasons that a member reports between two runs.
const (
	restartsToRepair = "restarting to repair the data directory"
	waitsForSpace    = "disk full, waiting for free space"
)

// mayRestart reports whether a start can deal with the error that has stopped the member. A start repairs corruption
// and replaces an unusable directory, and reports what it cannot fix.
func (s *supervisor) mayRestart(err error) bool {
	switch kind := condition.Of(err); {
	case kind == condition.Reverted || kind == condition.Superseded:
		// If the mark could not be written, the member would run, and vote.
		return len(s.inspect().Reverts) > 0 && (kind == condition.Reverted || s.AutoReplace)
	case kind == condition.Fenced:
		return s.rejoinsIfFenced()
	case kind == condition.BootstrappedTwice:
		return s.AutoReplace
	case platform.IsDiskFull(err), kind == condition.Corrupt, kind == condition.Unusable:
		return true
	default:
		return kind.Replaceable() && s.AutoReplace
	}
}

// rejoinsIfFenced is startup.Settings.RejoinsIfFenced.
func (s *supervisor) rejoinsIfFenced() bool {
	return len(s.JoinEndpoints) > 0 && s.Replica && s.AutoReplace
}

// inspect returns what is readable of the data directory's state.
func (s *supervisor) inspect() datadir.State {
	dir, err := datadir.Find(vfs.OS(), s.Dir)
	if err != nil {
		return datadir.State{}
	}
	state, _ := datadir.Inspect(vfs.OS(), dir)
	return state
}

// await returns when the member can restart. After a full disk, only startup recovery can determine what was written.
func (s *supervisor) await(ctx context.Context, cause error) error {
	waiter := s.ports.NewWaiter(ctx)
	defer waiter.ClosePeers()
	_ = waiter.ServePeers(waiter.Reject) // the start reports a port that is in use
	if platform.IsDiskFull(cause) {
		s.Logger.Error("member stopped: the disk is full", "cause", cause.Error())
		waiter.Wait(condition.DiskFull, waitsForSpace)
		return s.awaitSpace(ctx, cause)
	}
	refillsDirectory := s.AutoReplace || s.Backup.AutoRestore // from the peers or from the archive
	if !refillsDirectory && s.hasLostDirectory(cause) {
		return s.awaitDirectory(ctx, waiter)
	}
	pause := s.backoff(20*time.Millisecond, 5*time.Second)
	s.Logger.Warn("restarting this member to repair its data directory", "pause", pause.String())
	waiter.Wait(condition.Restarting, restartsToRepair)
	wakeup.Sleep(ctx, pause)
	return ctx.Err()
}

// backoffReset is how long a member must run for the backoff to be reset.
const backoffReset = 2 * time.Minute

func (s *supervisor) backoff(minPause, maxPause time.Duration) time.Duration {
	if time.Since(s.restartedAt) > backoffReset {
		s.pause = 0
	}
	s.pause = min(max(2*s.pause, minPause), maxPause)
	s.restartedAt = time.Now().Add(s.pause)
	return s.pause
}
