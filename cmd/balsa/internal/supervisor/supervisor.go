// Package supervisor runs one member for "balsa server" and "balsa dev". It starts the member again after each failure
// that a restart cures, and serves its ports meanwhile.
package supervisor

import (
	"context"
	"errors"
	"runtime/debug"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/standby"
	"github.com/balsa-raft/balsa/server"
)

// Member is a running member.
type Member interface {
	systemd.Member
	// Wait returns nil when ctx ends, or why the member has stopped by itself.
	Wait(ctx context.Context) error
	Close() error
}

// Supervisor is for one call of Run.
type Supervisor struct {
	Config   server.Config // for the ports, the data directory, the logger and AutoReplace
	Notifier *systemd.Notifier
	Start    func(context.Context) (Member, error)

	pause       time.Duration // before the last restart
	restartedAt time.Time
}

// Run runs the member until ctx ends, or until it needs an operator. The error then has the exit code.
func (s *Supervisor) Run(ctx context.Context) error {
	ctx = standby.WithObserver(ctx, func(reason error) {
		if condition.Of(reason) != condition.Joining { // that may still fail, and "systemctl start" should say so
			s.Notifier.Waiting(reason)
		}
	})
	for {
		restarts, err := s.runOnce(ctx)
		if !restarts {
			return cli.WithExitCode(err)
		}
		if s.await(ctx, err) != nil {
			return nil
		}
		s.Notifier.Reopening()
	}
}

func (s *Supervisor) runOnce(ctx context.Context) (restarts bool, _ error) {
	m, err := s.Start(ctx)
	if err != nil {
		restarts = ctx.Err() == nil && server.IsDiskFull(err)
		if s.Notifier.Stopping(err, restarts); ctx.Err() != nil {
			err = nil // stopped before it was open
		}
		return restarts, err
	}
	s.Notifier.Follow(m)
	err = m.Wait(ctx)
	// A start repairs corruption, and replaces a directory. What it cannot cure, it reports.
	kind := condition.Of(err)
	restarts = server.IsDiskFull(err) || kind == condition.Corrupt || kind == condition.Unusable ||
		kind.Replaceable() && s.Config.AutoReplace
	if s.Notifier.Stopping(err, restarts); err != nil {
		return restarts, errors.Join(err, m.Close())
	}
	s.Config.Logger.Info("stopping")
	defer s.Config.Logger.Info("stopped")
	return false, m.Close()
}

// await returns when the member can restart. Only a start can establish what is on a disk that was full.
func (s *Supervisor) await(ctx context.Context, cause error) error {
	ports, log := standby.New(ctx, s.Config), s.Config.Logger
	defer ports.Close()
	_ = ports.ServePeers(ports.Reject) // the start reports a port that is in use
	if server.IsDiskFull(cause) {
		log.Error("member stopped: the disk is full", "cause", cause.Error())
		ports.Wait(condition.DiskFull, "disk full, waiting for free space")
		debug.FreeOSMemory() // the stopped member's data
		// There may be free bytes, but no inodes or no quota for this user.
		return server.AwaitRoom(ctx, s.Config, cause, s.backoff(time.Second, time.Minute))
	}
	pause := s.backoff(20*time.Millisecond, 5*time.Second)
	log.Warn("restarting this member to repair its data directory", "pause", pause.String())
	ports.Wait(condition.Restarting, "restarting to repair the data directory")
	return standby.Sleep(ctx, pause)
}

// backoffReset is how long a member has to run for the next pause to be the shortest again.
const backoffReset = 2 * time.Minute

func (s *Supervisor) backoff(least, most time.Duration) time.Duration {
	if time.Since(s.restartedAt) > backoffReset {
		s.pause = 0
	}
	s.pause = min(max(2*s.pause, least), most)
	s.restartedAt = time.Now().Add(s.pause)
	return s.pause
}
