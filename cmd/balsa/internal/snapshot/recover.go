package snapshot

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/base/manual"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline"
	"github.com/balsa-raft/balsa/internal/store/revclock"
	"github.com/balsa-raft/balsa/internal/textfile"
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

// RecoverCommand returns "balsa recover".
func RecoverCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "recover",
		Short: "Recover a cluster that has permanently lost its quorum",
		Long:  recoverHelp,
		Args:  cli.UnknownCommand,
		RunE:  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(recoverReportCommand(a), recoverPlanCommand(a), recoverApplyCommand(a), recoverAbortCommand(a))
	return cmd
}

func recoverReportCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "report DIR FILE",
		Short: "Describe a survivor's data directory for a recovery plan",
		Long: `Read and verify the data directory of a stopped member, and describe it in FILE,
or on standard output if FILE is "-". The report has no keys or credentials.`,
		Args: cli.ArgCount(2, 2, "recover report DIR FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := reportOn(cmd.Context(), a, args[0])
			if err != nil {
				return err
			}
			if args[1] == "-" {
				_, err = a.Stdout.Write(recovery.File{Report: r}.Encode())
			} else if err = writeRecoveryFile(cmd.Context(), args[1], recovery.File{Report: r}); err == nil {
				fmt.Fprintf(a.Stdout, "Member %v of cluster %v: %v.\nCopy the reports of all survivors to one host, "+
					"and pass them to\n  %s recover plan %s\n", r.Member, r.Cluster, r, a.Program, shell.Path(args[1]))
			}
			return err
		},
	}
}

func reportOn(ctx context.Context, a *cli.App, dir string) (*recovery.Report, error) {
	r := &recovery.Report{}
	return r, withDataDir(ctx, a, dir, dir, func(d *offline.Dir) (err error) {
		*r, err = d.Report()
		return err
	})
}

func readRecoveryFile(path string) (f recovery.File, _ error) {
	b, err := textfile.Read(path, recovery.FileBytesMax)
	if err != nil {
		return f, cli.InputError("%w", err)
	}
	if f, err = recovery.Decode(b); err != nil {
		return f, cli.InputError("%s: %w", path, err)
	}
	return f, nil
}

// writeRecoveryFile overwrites only a file of the same kind.
func writeRecoveryFile(ctx context.Context, path string, f recovery.File) error {
	info, err := os.Stat(path)
	if err != nil && !os.IsNotExist(err) {
		return err
	}
	if err == nil && info.Size() > 0 {
		if old, err := readRecoveryFile(path); err != nil || (old.Plan == nil) != (f.Plan == nil) {
			return cli.InputError("%s already exists: choose another name", path)
		}
	}
	file, err := openOutput(ctx, path, os.O_CREATE|os.O_TRUNC)
	if err != nil {
		return err
	}
	_, err = file.Write(f.Encode())
	_ = file.Sync() // an apply needs its plan again after a power loss; a pipe cannot be synced
	return errors.Join(err, file.Close())
}

func recoverPlanCommand(a *cli.App) *cobra.Command {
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
	o, fs := recovery.Options{Nonce: rand.Uint64()}, cmd.Flags()
	fs.StringSliceVar(&o.Dead, "dead", nil, "names or IDs of the members whose data is permanently lost")
	fs.StringVar(&o.Survivor, "survivor", "", "name or ID of the member to keep (default: the newest log)")
	fs.BoolVar(&o.Force, "force", false, "make a plan even if the survivors are a quorum")
	fs.BoolVar(&o.KeepSite, "keep-site", false, "make all survivors voters, which start with unchanged settings")
	fs.Int64Var(&o.Bump, "bump-revision", 0, "least amount to add to the revision")
	fs.BoolVar(&o.KeepLeases, "keep-leases", false, keepLeasesUsage)
	out := fs.StringP("out", "o", "plan.json", "file to write the plan to")
	fs.BoolVar(&o.Rehearse, "rehearse", false, "with --keep-site: plan a read-only cluster that fences nobody")
	var archive archiveOptions
	fs.StringVar(&archive.url, "backup-url", "",
		"the servers' archive, whose newer writes are kept, or none (default: BALSA_BACKUP_URL, or the survivors')")
	fs.BoolVar(&archive.fromArchive, "from-archive", false,
		"keep the archive's state, even if the survivors have other writes")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if o.Bump < 0 || o.Bump > revclock.Limit/2 {
			return cli.InputError("--bump-revision %d must be between 0 and %d", o.Bump, int64(revclock.Limit/2))
		}
		reports, err := readReports(cmd.Context(), a, args)
		if err != nil {
			return err
		}
		p, err := recovery.NewPlan(reports, o)
		if err != nil {
			return cli.InputError("%w", err)
		}
		if !fs.Changed("backup-url") {
			archive.url = a.Getenv("BALSA_BACKUP_URL")
		}
		archive.namesSurvivor, archive.bump = o.Survivor != "", o.Bump
		chosen := slices.IndexFunc(reports, func(r recovery.Report) bool { return r.Member == p.Survivor })
		advice, err := planArchive(cmd.Context(), a, p, reports[chosen], archive)
		if err != nil {
			return err
		}
		if err := writeRecoveryFile(cmd.Context(), *out, recovery.File{Plan: p}); err != nil {
			return err
		}
		fmt.Fprintf(a.Stdout, "%v%s%s\nNothing has changed yet. Copy %s to each survivor, and run in order:\n",
			p.Describe(), keepSiteHint(p), advice, *out)
		for _, r := range applyOrder(p, reports) {
			fmt.Fprintf(a.Stdout, "  %s recover apply %s %s%s%s\n",
				a.Program, shell.Path(*out), shell.Path(r.Dir), identityFlag(p, r.Member), onMember(p, r.Member))
		}
		return nil
	}
	return cmd
}

func readReports(ctx context.Context, a *cli.App, paths []string) (reports []recovery.Report, _ error) {
	for _, path := range paths {
		var f recovery.File
		info, err := os.Stat(path)
		if err == nil && info.IsDir() {
			f.Report, err = reportOn(ctx, a, path)
		} else {
			f, err = readRecoveryFile(path)
		}
		if err != nil {
			return nil, err
		}
		if f.Report == nil {
			return nil, cli.InputError("%s is a plan, not a report: leave it out", path)
		}
		reports = append(reports, *f.Report)
	}
	return reports, nil
}
