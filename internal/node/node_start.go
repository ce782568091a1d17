package node

import (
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

// starter has the actions with which package startup starts a process and its first group.
type starter[C, R any] struct {
	config Config
	id     raft.GroupID
	user   StateMachine[C, R]
	node   *Node[C, R]
}

// startProcess puts a queue in front of config.Logger, which could otherwise block Raft, and starts the member.
func startProcess[C, R any](
	ctx context.Context, config Config, id raft.GroupID, user StateMachine[C, R],
) (*Node[C, R], error) {
	config = config.withAbsoluteDir()
	config.Logger, config.flushLog = asynclog.Wrap(config.Logger)
	s := &starter[C, R]{config: config.withDefaults(), id: id, user: user}
	if err := s.execute(ctx); err != nil {
		config.flushLog()
		return nil, err
	}
	return s.node, nil
}

func (s *starter[C, R]) execute(ctx context.Context) error {
	c := s.config
	if err := s.validate(ctx); err != nil {
		return err
	}
	if locked := c.Locked; locked != nil {
		return s.open(ctx, startup.Step{Locked: locked})
	}
	settings := startup.Settings{Mode: startup.ModeNew, AutoReplace: c.AutoReplace, ManyGroups: c.manyGroups}
	if !c.isInitialMember() {
		settings.Mode = startup.ModeExisting
	}
	actions := startup.Actions{Logger: c.Logger, CheckPeers: s.checkPeers, Replace: s.replace, Open: s.open}
	return startup.Execute(ctx, c.FS, c.Dir, settings, actions)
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

func (s *starter[C, R]) open(ctx context.Context, step startup.Step) (err error) {
	if step.State.Kind == datadir.Empty {
		if err := s.config.rejectBesideBackups(ctx); err != nil {
			return err
		}
	}
	s.config.Locked, s.config.Dir = step.Locked, step.Locked.Dir
	s.node, err = open(ctx, s.config, s.id, s.user)
	return err
}

func (s *starter[C, R]) replace(ctx context.Context, step startup.Step) error {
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
	return nil
}
