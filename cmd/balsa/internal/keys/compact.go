package keys

import (
	"context"
	"fmt"
	"strconv"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// CompactCommand returns "balsa compact".
func CompactCommand(a *cli.App) *cobra.Command {
	c, physical := &client.Client{}, false
	cmd := &cobra.Command{
		Use: "compact REVISION", Aliases: []string{"compaction"},
		Short: "Compact the key-value history",
		Long: `Discard the values that were overwritten or deleted before REVISION. Current
values are kept. Earlier revisions can no longer be read or watched.`,
		Args: cli.ArgCount(1, 1, "compact REVISION"),
		RunE: func(cmd *cobra.Command, args []string) error {
			revision, err := strconv.ParseInt(args[0], 10, 64)
			if err != nil {
				return cli.InputError(`%q is not a revision: "balsa get KEY -w json" shows the current one`, args[0])
			}
			return c.Call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				_, err := pb.NewKVClient(conn).Compact(ctx,
					&pb.CompactionRequest{Revision: revision, Physical: physical})
				if err == nil {
					fmt.Fprintln(a.Stdout, "compacted revision", revision)
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&physical, "physical", false, "wait until the old revisions are physically removed")
	client.AddFlags(a, cmd, c)
	return cmd
}
