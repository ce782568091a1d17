package data

import (
	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/server/offline"
)

func markMovedCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "mark-moved DIR",
		Short: "Confirm that a copied data directory has all its member's writes",
		Long: `Confirm that DIR was copied after its member had stopped, and that the member
has not run since. Run it on the new directory, before the member starts there.

Otherwise a copy may be old. So if a sole member or a quorum starts on copies,
the cluster raises its revision and ends all leases, as after a restore.

Never mark a backup: the cluster would use revisions again. The mark does not
hold for copies of DIR.`,
		Args: cli.ArgCount(1, 1, "data mark-moved DIR"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return offline.WithDir(cmd.Context(), offlinecli.Env(a), args[0], "", func(d *offline.Dir) error {
				wasCopy, err := d.MarkMoved()
				switch {
				case err != nil:
					return err
				case !wasCopy:
					cli.Linef(a.Stdout, "%s is not known to be a copy, and needs no mark. If it is the old directory, "+
						"run this on the new one.", args[0])
					return nil
				}
				cli.Linef(a.Stdout, "Marked %s as moved. Start its member, and delete the old directory.", args[0])
				return offline.RestoreOwner(args[0], "")
			})
		},
	}
}
