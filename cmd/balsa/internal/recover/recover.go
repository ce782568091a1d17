// Package recover implements "balsa recover", the commands for a permanent loss of quorum. It reads and writes the
// reports and plans, and prints the next steps. Package survivors has the logic.
package recover

import (
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/manual"
)

var recoverHelp = `Recover a cluster that has permanently lost its quorum. Stop all members first.

  1. On each survivor:  balsa recover report DIR n1.json
  2. On any host:       balsa recover plan n1.json --dead n2,n3
  3. On each survivor:  balsa recover apply plan.json DIR

With continuous backup, step 2 reads the archive too. To take over with a standby
site, add --keep-site to it. Only the last step changes data, and
"balsa recover abort" undoes it until the new cluster has started.
The manual has the whole procedure:
` + manual.URL("docs/operate/disaster-recovery.md")

// Command returns "balsa recover".
func Command(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster that has permanently lost its quorum",
		Long:  recoverHelp,
		Args:  cli.UnknownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(reportCommand(a), planCommand(a), applyCommand(a), abortCommand(a))
	return cmd
}
