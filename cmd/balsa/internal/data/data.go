// Package data implements "balsa data" and "balsa folder", the commands for the data directory of a stopped member.
package data

import (
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
)

// Command returns "balsa data".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "data",
		Short: "Check, salvage or mark the data directory of a stopped member",
		Long:  "Check, salvage or mark the data directory of a stopped member.",
		Args:  cli.UnknownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(checkCommand(a), salvageCommand(a), markMovedCommand(a))
	return cmd
}
