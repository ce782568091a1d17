package serve

import (
	"context"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/autorestore"
	"github.com/balsa-raft/balsa/server/bootstrap"
)

// openMember starts the member, after a restore if --backup-auto-restore calls for one.
func openMember(ctx context.Context, c *settings.Server, notifier *systemd.Notifier) (*bootstrap.Member, error) {
	if !c.Backup.AutoRestore {
		return bootstrap.Open(ctx, c.Bootstrap())
	}
	return autorestore.Open(ctx, autorestore.Config{
		Start: c.Bootstrap(), History: c.Backup.History,
		// Like a migration, a restore waits for members that may be started only once this one is ready.
		Status: func(text string) { notifier.Migrating(func() string { return text }) },
	})
}
