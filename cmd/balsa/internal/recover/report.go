package recover

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/recovery"
	"github.com/balsa-raft/balsa/internal/server/offline/survivors"
)

func reportCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "report DIR FILE",
		Short: "Describe a survivor's data directory for a recovery plan",
		Long: `Read and verify the data directory of a stopped member, and describe it in FILE,
or on standard output if FILE is "-". The report has no keys or credentials.`,
		Args: cli.ArgCount(2, 2, "recover report DIR FILE"),
		RunE: func(cmd *cobra.Command, args []string) error {
			r, err := survivors.Report(cmd.Context(), offlinecli.Env(a), args[0])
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
