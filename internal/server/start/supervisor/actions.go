package supervisor

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/lifecycle/startup"
	"github.com/balsa-raft/balsa/internal/server/config/loader"
	"github.com/balsa-raft/balsa/internal/server/offline/restore"
	"github.com/balsa-raft/balsa/internal/server/start/autorestore"
	"github.com/balsa-raft/balsa/internal/server/start/migration"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/balsa-raft/balsa/internal/server/start/waiting"
)

// actions are those of package startup that need a store on disk. Package starter has the rest.
type actions struct {
	*loader.Server
	ports    *waiting.Ports
	notifier Notifier
	force    bool // --force-new-cluster has not been applied yet
	hasRun   bool
	// staysFlat postpones the move into member/ to the next process.
	staysFlat bool
}

// newSupervisor returns the supervisor of a member that determines its identity.
func newSupervisor(c *loader.Server, ports *waiting.Ports, notifier Notifier) *Supervisor {
	for _, w := range c.DataDirWarnings() {
		c.Logger.Warn(w)
	}
	a := &actions{Server: c, ports: ports, notifier: notifier, force: c.ForceNew}
	s := &Supervisor{
		Settings: &c.Settings, Logger: c.Logger, Ports: ports, Notifier: notifier, Start: a.start,
		rejoinsIfFenced:  len(c.JoinEndpoints) > 0 && c.Replica && c.AutoReplace,
		mayBootstrap:     !c.Joins(),
		refillsDirectory: c.AutoReplace || c.Backup.AutoRestore,
	}
	if s.rejoinsIfFenced {
		s.discard = a.discard
	}
	return s
}

func (s *actions) discard(ctx context.Context) error {
	dir, err := s.InspectDataDir()
	if err != nil {
		return err
	}
	return starter.DiscardOutgrown(ctx, &s.Settings, s.Deps, dir)
}

func (s *actions) start(ctx context.Context) (*starter.Member, error) {
	onlyJoins := len(s.InitialCluster) == 0 && s.Joins()
	member, err := starter.Open(ctx, starter.Options{
		Settings: &s.Settings, Deps: s.Deps, Ports: s.ports,
		Startup: startup.Settings{Force: s.force, AutoRestore: s.Backup.AutoRestore && !onlyJoins, WasMember: s.hasRun},
		Actions: startup.Actions{
			Inspect: s.inspect, Migrate: s.migrate, Force: s.forceOnce, Restore: s.restore, Prepare: s.prepare,
			Link: s.link, Move: s.move,
		},
		CheckArchive: s.checkArchive,
	})
	if err != nil {
		return nil, s.ExplainStore(err)
	}
	s.hasRun = true
	return member, nil
}

func (s *actions) forceOnce(ctx context.Context, step startup.Step) error {
	err := forceNewCluster(ctx, s.Server, s.ports, step.Locked)
	s.force = err != nil
	return err
}

func (s *actions) restore(ctx context.Context, _ startup.Step) (*startup.Survivor, error) {
	return autorestore.Run(ctx, autorestore.Config{
		Settings: &s.Settings, Deps: s.Deps, Ports: s.ports, History: s.Backup.History,
	})
}

func (s *actions) checkArchive(ctx context.Context) error {
	if s.Archive == nil {
		return nil
	}
	return autorestore.CheckEmpty(ctx, s.Archive, s.Backup.URL)
}

// prepare brings a member's directory in line with the flags.
func (s *actions) prepare(ctx context.Context, step startup.Step) error {
	s.describeLayout(step.State.Dir)
	if step.State.Forced && !s.ForceNew { // the flag works again after a start without it
		if err := forceNewCluster(ctx, s.Server, s.ports, step.Locked); err != nil {
			return err
		}
	}
	if !s.OnDisk {
		return restore.ForMemory(ctx, step.Locked, step.Locked.Dir)
	}
	return nil
}

func (s *actions) migrate(ctx context.Context, _ startup.Step) error {
	s.notifier.Waiting(errors.New("converting etcd's data directory"))
	config := s.Migration()
	config.Ports = s.ports
	err := migration.Run(ctx, config)
	if err != nil && condition.Of(err) == "" {
		return fmt.Errorf("migrate from etcd: %w; fix the cause and start again, which resumes the migration", err)
	}
	return err
}
