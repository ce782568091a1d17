// Package migrate implements "balsa migrate": "check" inspects a running etcd cluster before its members are restarted
// as Balsa, and "rollback" turns their data directories into etcd's again.
package migrate

import (
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
)

// Command returns "balsa migrate".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "migrate", Short: "Prepare a migration from etcd, or roll it back", Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(checkCommand(a), rollbackCommand(a))
	return cmd
}
