package recover

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/server/offline/survivors"
)

func applyCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "apply PLAN DIR",
		Short: "Carry out a recovery plan on a survivor",
		Long: `Turn the chosen survivor's data directory into a new cluster, or fence that of
any other survivor. If the plan was made with --keep-site, the others become
members of the new cluster instead. If the plan takes the archive's newer writes,
the chosen survivor downloads them, with the credentials in the AWS_ variables
and files.

The plan is rejected if DIR has changed since its report, or if a member of the
old cluster is running. If the command is interrupted, run it again. Until the
new cluster has started, "balsa recover abort" undoes it.`,
		Args: cli.ArgCount(2, 2, "recover apply PLAN DIR [flags]"),
	}
	var o survivors.ApplyOptions
	fs := cmd.Flags()
	fs.BoolVar(&o.SkipPeerCheck, "skip-peer-check", false, "do not check that the other members are stopped")
	fs.StringVar(&o.ArchiveURL, "backup-url", "", "`URL` of the archive on this host (default: the one in the plan)")
	fs.StringVar(&o.IdentityFile, "identity", "", "age identity `file` for an encrypted archive")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		p, err := readPlan(a, args[0])
		if err != nil {
			return err
		}
		o.IdentityFile = cmp.Or(o.IdentityFile, a.Getenv("BALSA_BACKUP_IDENTITY_FILE"))
		member, err := survivors.Apply(cmd.Context(), offlinecli.Env(a), p, args[1], o)
		if err != nil {
			return err
		}
		printApplied(a, p, member, args[1])
		return nil
	}
	return cmd
}
