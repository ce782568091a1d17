package supervisor

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/lifecycle/autorestore"
	"github.com/balsa-raft/balsa/internal/lifecycle/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/migration"
	"github.com/balsa-raft/balsa/internal/lifecycle/restore"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/settings"
	"github.com/balsa-raft/balsa/server/bootstrap"
	"github.com/balsa-raft/balsa/vfs"
)

// starter carries out the decisions of package startup that need a store on disk. Package bootstrap does the rest.
type starter struct {
	*settings.Server
	notifier Notifier
	force    bool // --force-new-cluster has not been applied yet
	hasRun   bool
}

// New returns the supervisor of the member with these settings. Its logger, store, TLS and backup must be configured.
func New(c *settings.Server, notifier Notifier) (*Supervisor, error) {
	warnings, err := c.CheckEtcdData()
	if err != nil {
		return nil, err
	}
	for _, w := range warnings {
		c.Config.Logger.Warn(w)
	}
	start := &starter{Server: c, notifier: notifier, force: c.ForceNew}
	return &Supervisor{Config: c.Config, Notifier: notifier, Start: start.start}, nil
}

func (s *starter) start(ctx context.Context) (Member, error) {
	for {
		switch member, err := s.step(startup.Supervised(ctx, s.hasRun)); {
		case condition.Of(err) == condition.Restarting && ctx.Err() == nil:
		case err != nil:
			return nil, s.ExplainStore(err)
		case member != nil:
			s.hasRun = true
			return member, nil
		}
	}
}

// step returns nil, nil if another step has to follow.
func (s *starter) step(ctx context.Context) (*bootstrap.Member, error) {
	start := s.Bootstrap()
	onlyJoins := len(start.InitialCluster) == 0 && (len(start.Join) > 0 || start.Existing)
	flags := startup.Settings{Force: s.force, AutoRestore: s.Backup.AutoRestore && !onlyJoins}
	state, _ := migration.Inspect(s.Config.Dir, s.EtcdWALDir()) // bootstrap.Open reports the error
	switch startup.Decide(state.Kind, flags, startup.Unasked).Action {
	case startup.Migrate:
		return nil, s.migrate(ctx)
	case startup.Force:
		err := forceNewCluster(ctx, s.Server)
		s.force = err != nil
		return nil, s.advise(err)
	case startup.Install:
		return nil, datadir.Install{FS: vfs.OS(), Dir: s.Config.Dir, Layout: datadir.Restore}.Finish()
	case startup.Restore:
		return autorestore.Open(ctx, autorestore.Config{Start: start, History: s.Backup.History})
	}
	if state.Kind == datadir.Usable || state.Kind == datadir.NoWAL && state.Forced {
		if err := s.prepare(ctx, state); err != nil {
			return nil, s.advise(err)
		}
	}
	return bootstrap.Open(ctx, start)
}

// prepare brings a usable directory in line with the flags.
func (s *starter) prepare(ctx context.Context, state datadir.State) error {
	if state.Forced && !s.ForceNew { // the flag works again after a start without it
		err := forceNewCluster(ctx, s.Server)
		if err != nil && !(condition.Of(err).Replaceable() && s.Config.AutoReplace) {
			return err
		}
	}
	if s.InMemory() {
		return restore.ForMemory(ctx, s.Config.Dir)
	}
	return nil
}

func (s *starter) advise(err error) error {
	if errors.As(err, new(*bootstrap.Error)) {
		return err
	}
	return condition.ForServer(err, condition.Member{ID: s.Config.Name, Dir: s.Config.Dir})
}

func (s *starter) migrate(ctx context.Context) error {
	s.notifier.Waiting(errors.New("converting etcd's data directory"))
	err := migration.Run(ctx, s.Migration())
	if err != nil && condition.Of(err) == "" {
		return fmt.Errorf("migrate from etcd: %w; fix the cause and start again, which resumes the migration", err)
	}
	return err
}
