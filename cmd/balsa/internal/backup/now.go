package backup

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/offlinecli"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

func nowCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use:   "now",
		Short: "Take a full backup, and wait for it",
		Long: `Have the leader take a full backup into the archive of --backup-url. It has every
write that was acknowledged before the command. The command fails if the backup
does, or if a restore would take another history.

If the archive has lost all backups of the cluster, this starts again in it. So
check first that its volume is mounted.`,
		Args: cli.ArgCount(0, 0, "backup now [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if !cmd.Flags().Changed("command-timeout") {
				c.Timeout = client.NoTimeout
			}
			var b diagnosis.Backup
			err := c.Call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				return grpcjson.Call(ctx, conn, "/balsa.Backup/Now", struct{}{}, &b)
			})
			if err != nil {
				return err
			}
			if c.Format == "json" {
				return (&client.Printer{W: a.Stdout}).JSON(map[string]any{"history": b.History, "time": b.LastFull})
			}
			_, err = fmt.Fprintf(a.Stdout, "Took a full backup of history %s at %s.\n", b.History,
				offlinecli.FormatTime(b.LastFull))
			return err
		},
	}
	client.AddFlags(a, cmd, c)
	cmd.Flags().Lookup("write-out").Usage = "output format: simple or json"
	return cmd
}
