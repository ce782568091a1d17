package cluster

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/api/etcdapi"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// DowngradeCommand returns "balsa downgrade".
func DowngradeCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "downgrade", Short: "Keep a rollback to 0.1.0 possible during an upgrade",
		Long: `Once all members are upgraded from Balsa 0.1.0, the cluster enables leases,
alarms and users, and can no longer roll back. "enable" prevents that until
"cancel", also across restarts: run it before you upgrade the last member.
"validate" checks whether the cluster can still roll back. A new cluster cannot.

A rollback to 0.2.0 or later needs none of these commands.

The output and the VERSION argument are those of etcdctl, where version ` + etcdapi.DowngradeVersion + `
stands for 0.1.0.`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(
		downgradeActionCommand(a, "validate", "Check that a rollback is possible", pb.DowngradeRequest_VALIDATE),
		downgradeActionCommand(a, "enable", "Keep the cluster compatible with 0.1.0", pb.DowngradeRequest_ENABLE),
		downgradeActionCommand(a, "cancel", "Let the cluster enable all features", pb.DowngradeRequest_CANCEL))
	return cmd
}

func downgradeActionCommand(a *cli.App, verb, short string, action pb.DowngradeRequest_DowngradeAction) *cobra.Command {
	c, usage, most := &client.Client{}, verb+" [VERSION]", 1
	if action == pb.DowngradeRequest_CANCEL {
		usage, most = verb, 0
	}
	cmd := &cobra.Command{
		Use: usage, Short: short, Args: cli.ArgCount(0, most, "downgrade "+usage),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := &pb.DowngradeRequest{Action: action, Version: etcdapi.DowngradeVersion}
			if len(args) > 0 {
				r.Version = args[0]
			}
			return c.Call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				response, err := pb.NewMaintenanceClient(conn).Downgrade(ctx, r)
				if err != nil {
					return err
				}
				if c.Format == "json" {
					return client.NewPrinter(a, c).JSON(response)
				}
				_, err = fmt.Fprintf(a.Stdout, "Downgrade %s success, cluster version %s\n", verb, response.Version)
				return err
			})
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}
