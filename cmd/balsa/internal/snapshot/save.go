package snapshot

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/balsa-raft/balsa/backup"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
)

// saveTimeout is effectively unlimited: a snapshot takes time in proportion to its size.
const saveTimeout = 30 * 24 * time.Hour

func snapshotSaveCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use:   "save FILE",
		Short: "Back up a running cluster to a file",
		Long: `Save a consistent snapshot of a running cluster, with its history and leases.
The cluster keeps serving meanwhile. FILE appears only after it is complete,
verified and synced to disk. It has etcd's format, so etcdutl reads it too.`,
		Args: cli.ArgCount(1, 1, "snapshot save FILE [flags]"),
		RunE: func(cmd *cobra.Command, args []string) error {
			if !cmd.Flags().Changed("command-timeout") {
				c.Timeout = saveTimeout
			}
			return saveSnapshot(cmd.Context(), a, c, args[0])
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

func saveSnapshot(ctx context.Context, a *cli.App, c *client.Client, path string) error {
	var info backup.Info
	err := c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		progress := newByteProgress(a, "saving "+path)
		defer progress.Clear()
		info, err = backup.Save(ctx, conn, path, progress.update)
		var serverErr interface{ GRPCStatus() *status.Status }
		if errors.As(err, &serverErr) {
			return serverErr.GRPCStatus().Err() // unwrapped, because callers match its message
		}
		return err
	})
	if err != nil {
		return err
	}
	// The first line is etcdctl's.
	fmt.Fprintf(a.Stdout, "Snapshot saved at %s\nRevision %d, %s, verified. \"%s snapshot restore\" creates a "+
		"cluster from it.\n", path, info.Revision, humanize.Bytes(uint64(info.Bytes)), a.Program)
	return nil
}
