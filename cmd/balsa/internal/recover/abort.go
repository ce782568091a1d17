package recover

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/lifecycle/datadir"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/server/offline/survivors"
)

func abortCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "abort PLAN DIR",
		Short: "Undo a recovery plan whose cluster has not started",
		Long: `Return a stopped survivor's data directory to the old cluster, as it was before
"balsa recover apply". Run it on each survivor, first on the chosen one. It also
ends a rehearsal.

The command is rejected once the new cluster has started, because that may have
acknowledged writes. If it is interrupted, run it again.`,
		Args: cli.ArgCount(2, 2, "recover abort PLAN DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			p, err := readPlan(a, args[0])
			if errors.Is(err, fs.ErrNotExist) && filepath.Base(args[0]) == datadir.AppliedPlanName {
				return cli.InputError("%s does not exist, so the plan is aborted, or an abort was interrupted. "+
					"Start the server: if it exits, its error names the command that completes the abort", args[0])
			}
			if err != nil {
				return err
			}
			aborted, err := survivors.Abort(cmd.Context(), offlinecli.Env(a), p, args[1])
			if err != nil {
				return err
			}
			printAborted(a, p, aborted)
			return nil
		},
	}
}

func printAborted(a *cli.App, p *recovery.Plan, aborted offline.Aborted) {
	name := p.Member(aborted.Member).Label()
	if aborted.IsFenced {
		fmt.Fprintf(a.Stdout, "%s is as it was before this plan: fenced by an earlier one. Join that plan's cluster, "+
			"or make a new plan.\n", name)
		return
	}
	fmt.Fprintf(a.Stdout, "%s is a member of cluster %v, as it was before the plan.\n\n%s\n", name, p.Chosen().Cluster,
		shell.Steps(
			"Abort the plan on any survivor that still has it.",
			"If the old cluster serves, start the survivors with unchanged settings. Otherwise make new reports, and "+
				"a new plan."))
	if aborted.Member != p.Survivor && !p.IsRehearsal() {
		fmt.Fprintf(a.Stdout, "\nWarning: if you cannot abort the plan on %s, move its data directory aside before "+
			"it runs again.\nOtherwise it may serve the new cluster, and fence the old one.\n",
			p.Member(p.Survivor).Label())
	}
}
