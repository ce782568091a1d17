package node

import (
	"cmp"
	"context"
	"errors"
	"log/slog"

	"github.com/balsa-raft/balsa/internal/base/asynclog"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/remedy"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/node/process"
	"github.com/balsa-raft/balsa/raft"
	"github.com/balsa-raft/balsa/vfs"
)

// CheckPeers is process.CheckPeers. It reads FS, Network and TLS of config.
func CheckPeers(
	ctx context.Context, config Config, dir datadir.State, cluster uint64, addresses []string,
) error {
	return process.CheckPeers(ctx, config.process(), dir, cluster, addresses)
}

// starter is one start of a process and its first group.
type starter[C, R any] struct {
	config Config
	id     raft.GroupID
	user   StateMachine[C, R]
	node   *Node[C, R]

	hasWarnedOfEtcd bool
}

// newStarter puts a queue in front of config.Logger, which could otherwise block Raft.
func newStarter[C, R any](config Config, id raft.GroupID, user StateMachine[C, R]) *starter[C, R] {
	config = config.withAbsoluteDir()
	config.Logger, config.flushLog = asynclog.Wrap(config.Logger)
	return &starter[C, R]{config: config.withDefaults(), id: id, user: user}
}

// startProcess is the library's start. A server has its own loop, with more actions, in package starter.
func startProcess[C, R any](
	ctx context.Context, config Config, id raft.GroupID, user StateMachine[C, R],
) (*Node[C, R], error) {
	s := newStarter(config, id, user)
	settings := startup.Settings{Mode: startup.ModeNew, AutoReplace: config.AutoReplace, ManyGroups: config.manyGroups}
	if !config.isInitialMember() {
		settings.Mode = startup.ModeExisting
	}
	attempt := startup.NewAttempt(s.config.FS, settings)
	err := s.validate(ctx)
	for err == nil && s.node == nil {
		err = s.advance(ctx, attempt)
	}
	if err != nil {
		s.config.flushLog()
		return nil, err
	}
	return s.node, nil
}

// advance takes one step: it locates, locks and inspects the directory, decides, and acts.
func (s *starter[C, R]) advance(ctx context.Context, attempt *startup.Attempt) error {
	dir, err := datadir.Find(s.config.FS, s.config.Dir)
	if err == nil {
		err = attempt.Lock(dir)
	}
	if err != nil {
		return err
	}
	defer attempt.Unlock()
	state, err := s.inspect(attempt)
	if err == nil && attempt.ShouldCheckPeers() {
		err = s.checkPeers(ctx, attempt.Files(), state)
	}
	if err != nil {
		return err
	}
	attempt.Responded(startup.Response{Peers: startup.Expected}) // they check the member when it connects
	step := attempt.Decide()
	opens := step.Action == startup.Bootstrap || step.Action == startup.Join || step.Action == startup.Run
	switch {
	case step.Action == startup.Exit:
		return attempt.ExitError(step)
	case !opens && step.Action != startup.Replace: // only a server can wait, migrate, move or install
		step.Condition = cmp.Or(step.Condition, condition.Invalid)
		return attempt.ExitError(step)
	case step.LacksLock(), ctx.Err() != nil:
		return ctx.Err()
	case step.Action == startup.Replace:
		return s.replace(ctx, attempt, step)
	case step.State.Kind == datadir.Empty:
		if err := s.config.rejectBesideBackups(ctx); err != nil {
			return err
		}
	}
	return attempt.FailedToOpen(step, s.open(ctx, step.Locked))
}

// validate precedes all actions, or a call that is going to be rejected could replace the data directory.
func (s *starter[C, R]) validate(ctx context.Context) error {
	if err := errors.Join(ctx.Err(), s.config.validate()); err != nil {
		return err
	}
	quiet := s.config
	quiet.Logger = slog.New(slog.DiscardHandler) // open logs the warnings
	return newMachine(s.user).checkTypes(quiet)
}

func (s *starter[C, R]) checkPeers(ctx context.Context, files vfs.FS, dir datadir.State) error {
	if dir.Kind == datadir.Empty { // no earlier release needs it unchanged, and the member stops if it meets one
		return nil
	}
	c := s.config
	c.FS = files
	var addresses []string
	for _, m := range c.Members {
		if m.ID != c.ID {
			addresses = append(addresses, m.Address)
		}
	}
	for id, address := range c.Addresses {
		if id != c.ID {
			addresses = append(addresses, address)
		}
	}
	return process.CheckPeers(ctx, c.process(), dir, c.Cluster(), addresses)
}

func (s *starter[C, R]) open(ctx context.Context, dir *datadir.Locked) (err error) {
	config := s.config
	config.Dir = dir.Dir
	s.node, err = open(ctx, config, dir, s.id, s.user)
	return err
}

func (s *starter[C, R]) replace(ctx context.Context, attempt *startup.Attempt, step startup.Step) error {
	cause := step.State.StartError()
	if s.user.Features.Durable != nil { // its files are open, and would be ahead of the empty log
		return condition.New(condition.Of(cause), cause,
			remedy.Do(remedy.ReplaceMember,
				"Close the state machine, call balsa.Replace, and open the member with an empty state machine"))
	}
	s.config.Logger.Error("the data directory is unusable; replacing it", "error", cause)
	if err := replace(ctx, s.config, step.Locked, datadir.OfStateMachine); err != nil {
		return errors.Join(cause, err)
	}
	_, err := s.inspect(attempt)
	attempt.Replaced()
	return err
}
