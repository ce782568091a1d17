package starter

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/loader"
	"github.com/balsa-raft/balsa/internal/server/start/autorestore"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
)

// These actions change what the directory is. The next step inspects it again.

func (s *starter) migrate(ctx context.Context) error {
	s.notifier.Waiting(errors.New("converting etcd's data directory"))
	config := Migration(s.config)
	config.Ports = s.ports
	err := migration.Run(ctx, config)
	if err != nil && condition.Of(err) == "" {
		return fmt.Errorf("migrate from etcd: %w; fix the cause and start again, which resumes the migration", err)
	}
	return err
}

// restore restores the archive, unless a member still has the cluster's data.
func (s *starter) restore(ctx context.Context) error {
	survivor, err := autorestore.Run(ctx, autorestore.Config{
		Settings: s.Settings, Deps: s.config.Deps, Ports: s.ports, History: s.config.Backup.History,
	})
	if err != nil {
		return err
	}
	_, err = s.inspect()
	s.attempt.Restored(survivor)
	return err
}

func (s *starter) checkArchive(ctx context.Context) error {
	if s.Archive == nil {
		return nil
	}
	return autorestore.CheckEmpty(ctx, s.Archive, s.config.Backup.URL)
}

func (s *starter) force(ctx context.Context, step startup.Step) error {
	if err := forceNewCluster(ctx, s.config, s.ports, step.Locked); err != nil {
		return err
	}
	s.attempt.Settings.Force, s.earlier.hasForced = false, true
	return nil
}

func (s *starter) fence(step startup.Step) error {
	own, successor := step.State.ClusterID, s.last.cluster
	if err := datadir.Fence(s.attempt.Files(), step.State.Dir, own, successor); err != nil {
		return err
	}
	// Some states hide the fence, and the start would write it again and again.
	state, err := s.inspect()
	rejoins := step.Settings.RejoinsIfFenced() && state.Kind == datadir.Fenced
	if err == nil && (rejoins || state.Kind == datadir.Canceled) {
		return nil
	}
	return datadir.FencedError(s.Dir, own, successor)
}

func (s *starter) setAside(step startup.Step) error {
	kept, err := datadir.SetAside(step.Locked, step.State)
	if err != nil {
		return fmt.Errorf("move the files of the data directory %s aside: %w", step.State.Dir, err)
	}
	s.attempt.Settings.AutoRestore = false // it would wait for the members of the old cluster
	message := "moved the files of this fenced member aside; joining the new cluster"
	if step.State.Kind == datadir.BootstrappedTwice {
		message = "moved the files of the second cluster aside; joining the original cluster"
	}
	s.Logger.Warn(message, "directory", kept,
		"advice", "keep them until you know that they have no writes that the cluster lacks")
	return nil
}

// replaceOnce replaces the directory, and keeps this start from replacing the new one.
func (s *starter) replaceOnce(ctx context.Context, step startup.Step) error {
	if err := s.replace(ctx, step); err != nil {
		return err
	}
	_, err := s.inspect()
	s.attempt.Replaced()
	return err
}

// Migration returns how to convert etcd's data directory. Call c.ConfigureStore and c.ConfigureTLS first.
func Migration(c *loader.Server) migration.Config {
	return migration.Config{
		Settings: &c.Settings, Deps: c.Deps, EtcdWALDir: c.Place.EtcdWAL, OpenStoreAt: c.OpenStoreAt,
	}
}
