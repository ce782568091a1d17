package serve

import (
	"context"
	"errors"
	"fmt"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/lifecycle/migration"
)

// migrate converts the data directory if it is etcd's.
func migrate(ctx context.Context, c *settings.Server, notifier *systemd.Notifier) error {
	m, pending := c.Migration()
	if !pending {
		return nil
	}
	m.Progress, m.Status = notifier.Progress, &migration.Status{}
	notifier.Migrating(m.Status.String)
	err := migration.Run(ctx, m)
	if err == nil {
		return nil
	}
	notifier.Stopping(err, false)
	switch e := (*migration.Error)(nil); {
	case !errors.As(err, &e):
		return fmt.Errorf("migrate from etcd: %w; fix the cause and start again, which resumes the migration", err)
	case e.Removed:
		return &cli.ExitError{Code: cli.ExitRemoved, Err: err}
	}
	return cli.InputError("%w", err)
}
