package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/archive"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

func backupNowCommand(a *cli.App) *cobra.Command {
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
				c.Timeout = saveTimeout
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
				formatTime(b.LastFull))
			return err
		},
	}
	client.AddFlags(a, cmd, c)
	cmd.Flags().Lookup("write-out").Usage = "output format: simple or json"
	return cmd
}

func backupPromoteCommand(a *cli.App) *cobra.Command {
	return &cobra.Command{
		Use:   "promote URL HISTORY",
		Short: "Make a history the current one",
		Long: `Make a history the one that restores take by default. "backup list" shows the
IDs, and a prefix is enough. Nothing is deleted, and another promotion reverts
this one. A cluster that writes another history keeps running, and reports that
its history is not current.`,
		Args: cli.ArgCount(2, 2, "backup promote URL HISTORY"),
		RunE: func(cmd *cobra.Command, args []string) error {
			opened, err := openArchive(a, args[0], "")
			if err != nil {
				return err
			}
			id, err := opened.Objects().Promote(cmd.Context(), args[1], time.Now())
			if errors.Is(err, fs.ErrPermission) {
				if !errors.Is(err, archive.ErrExplained) {
					err = fmt.Errorf("%w: run the command with the servers' user or credentials", err)
				}
				return &cli.ExitError{Code: cli.ExitFailure, Err: err}
			}
			if err != nil {
				return ExplainArchive(a, err)
			}
			_, err = fmt.Fprintf(a.Stdout, "History %s is now the current one.\n", id)
			return err
		},
	}
}
