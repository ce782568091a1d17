// Package snapshot implements "balsa snapshot", which saves, inspects and restores files in etcd's format.
package snapshot

import (
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
)

// Command returns "balsa snapshot".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "snapshot",
		Short: "Restore from a snapshot file, or save one",
		Long: `Back up a cluster, and restore a backup into a new cluster.

The files have etcd's format: etcdutl reads what "balsa snapshot save" writes,
and Balsa reads what etcdctl saves. The data directory of a stopped Balsa or
etcd server can be used in place of a file.`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(saveCommand(a), statusCommand(a), restoreCommand(a))
	return cmd
}
