package recover

import (
	"fmt"
	"math/rand/v2"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline/survivors"
	"github.com/balsa-raft/balsa/internal/store/revclock"
)

func planCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "plan REPORT|DIR...",
		Short: "Choose the survivor, and show what is lost",
		Long: `Compare the survivors, choose the one that becomes the new cluster, show what is
lost or uncertain, and write the plan to a file. Each argument is a file of
"balsa recover report", or a data directory on this host. Every member,
including learners, must either have one or be listed in --dead.

With continuous backup, the new cluster gets the archive's state if that is newer
than the survivors'. The command fails if it cannot read the archive; if that is
gone, pass --backup-url none. To find out whether the old cluster is still
uploading, it writes a question into the archive, and waits a few seconds.`,
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return nil
			}
			// Many errors name this command without its arguments, so this is where an operator starts.
			return cli.InputError("usage: balsa recover plan REPORT|DIR... [--dead NAME,...] [flags]\n\n%s",
				recoverHelp)
		},
	}
	o, fs := survivors.PlanOptions{Options: recovery.Options{Nonce: rand.Uint64()}}, cmd.Flags()
	fs.StringSliceVar(&o.Dead, "dead", nil, "names or IDs of the members whose data is permanently lost")
	fs.StringVar(&o.Survivor, "survivor", "", "name or ID of the member to keep (default: the newest log)")
	fs.BoolVar(&o.Force, "force", false, "make a plan even if the survivors are a quorum")
	fs.BoolVar(&o.KeepSite, "keep-site", false, "make all survivors voters, which start with unchanged settings")
	fs.Int64Var(&o.Bump, "bump-revision", 0, "least amount to add to the revision")
	fs.BoolVar(&o.KeepLeases, "keep-leases", false, offlinecli.KeepLeasesUsage)
	out := fs.StringP("out", "o", "plan.json", "file to write the plan to")
	fs.BoolVar(&o.Rehearse, "rehearse", false, "with --keep-site: plan a read-only cluster that fences nobody")
	fs.StringVar(&o.ArchiveURL, "backup-url", "",
		"the servers' archive, whose newer writes are kept, or none (default: BALSA_BACKUP_URL, or the survivors')")
	fs.BoolVar(&o.FromArchive, "from-archive", false,
		"keep the archive's state, even if the survivors have other writes")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Bump < 0 || o.Bump > revclock.Limit/2 {
			return cli.InputError("--bump-revision %d must be between 0 and %d", o.Bump, int64(revclock.Limit/2))
		}
		reports, err := readReports(cmd.Context(), a, args)
		if err != nil {
			return err
		}
		if !fs.Changed("backup-url") {
			o.ArchiveURL = a.Getenv("BALSA_BACKUP_URL")
		}
		p, advice, err := survivors.Plan(cmd.Context(), offlinecli.Env(a), reports, o)
		if err != nil {
			return err
		}
		if err := writeRecoveryFile(cmd.Context(), *out, recovery.File{Plan: p}); err != nil {
			return err
		}
		fmt.Fprintf(a.Stdout, "%v%s%s\nNothing has changed yet. Copy %s to each survivor, and run in order:\n",
			p.Describe(), keepSiteHint(p), a.Advise(advice), *out)
		for _, r := range survivors.ApplyOrder(p, reports) {
			fmt.Fprintf(a.Stdout, "  %s recover apply %s %s%s%s\n",
				a.Program, shell.Path(*out), shell.Path(r.Dir), identityFlag(p, r.Member), onMember(p, r.Member))
		}
		return nil
	}
	return cmd
}
