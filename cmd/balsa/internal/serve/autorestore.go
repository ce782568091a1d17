package serve

import (
	"context"
	"path/filepath"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/settings"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/systemd"
	"github.com/balsa-raft/balsa/internal/lifecycle/autorestore"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/server/bootstrap"
	"github.com/balsa-raft/balsa/vfs"
)

// openMember starts the member, after a restore if --backup-auto-restore calls for one.
func openMember(ctx context.Context, c *settings.Server, notifier *systemd.Notifier) (*bootstrap.Member, error) {
	// If the directory is unreadable, the start reports that.
	switch state, _ := datadir.Inspect(vfs.OS(), c.Config.Dir); {
	case c.Backup.AutoRestore:
	case state.Kind == datadir.Restoring: // it would start without its data
		return nil, cli.InputError("an automatic restore into %s was interrupted: start with --backup-auto-restore to "+
			"complete it, or delete %s to start without that data", c.Config.Dir,
			filepath.Join(c.Config.Dir, datadir.AutoRestore.Work))
	case state.Kind != datadir.Restored:
		return bootstrap.Open(ctx, c.Bootstrap())
	}
	return autorestore.Open(ctx, autorestore.Config{
		Start: c.Bootstrap(), History: c.Backup.History,
		// Like a migration, a restore waits for members that may be started only once this one is ready.
		Status: func(text string) { notifier.Migrating(func() string { return text }) },
	})
}
