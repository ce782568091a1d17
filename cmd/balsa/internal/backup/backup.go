// Package backup implements "balsa backup", the commands for the archive of a continuous backup.
package backup

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/node"
)

// Command returns "balsa backup".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "backup",
		Short: "Restore to a point in time; take, list and verify backups",
		Long: `Work with the archive that a cluster with --backup-url writes. URL is that
setting: file:///path, a path, or s3://bucket/prefix. S3 credentials come from
the AWS_ variables and files. Only "now" and "promote" modify the archive.

To save a single file, use "balsa snapshot save".`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(listCommand(a), verifyCommand(a), restoreCommand(a), nowCommand(a), promoteCommand(a))
	return cmd
}

func describePoint(r node.ReplayResult) string {
	return fmt.Sprintf("revision %d at %s (history %s, index %d)", r.Revision, offlinecli.FormatTime(r.Time),
		r.History, r.Index)
}
