package main

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/server"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

func (a *app) downgradeCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "downgrade", Short: "Keep the way back to 0.1.0 open",
		Long: `A cluster can go back to Balsa 0.1.0 until a client has used what
that cannot read. "validate" says whether it can. "enable" keeps it so while you
replace its members one by one: clients are refused what is new. "cancel" ends
that; so does a start of all members.

The commands write what etcdctl writes, and take the version that it needs: ` + server.DowngradeVersion + `
is 0.1.0.`,
		Args: noSuchCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	a.addClientFlagsBefore(cmd)
	cmd.AddCommand(
		a.downgradeActionCommand("validate", "See whether the cluster can go back", pb.DowngradeRequest_VALIDATE),
		a.downgradeActionCommand("enable", "Refuse clients what would close the way back", pb.DowngradeRequest_ENABLE),
		a.downgradeActionCommand("cancel", "Let clients use everything again", pb.DowngradeRequest_CANCEL))
	return cmd
}

func (a *app) downgradeActionCommand(verb, short string, action pb.DowngradeRequest_DowngradeAction) *cobra.Command {
	c, usage, most := &client{}, verb+" [VERSION]", 1
	if action == pb.DowngradeRequest_CANCEL {
		usage, most = verb, 0
	}
	cmd := &cobra.Command{
		Use: usage, Short: short, Args: argCount(0, most, "downgrade "+usage),
		RunE: func(cmd *cobra.Command, args []string) error {
			r := &pb.DowngradeRequest{Action: action, Version: server.DowngradeVersion}
			if len(args) > 0 {
				r.Version = args[0]
			}
			return c.call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				response, err := pb.NewMaintenanceClient(conn).Downgrade(ctx, r)
				if err != nil {
					return err
				}
				if c.write == "json" {
					return a.printer(c).json(response)
				}
				_, err = fmt.Fprintf(a.stdout, "Downgrade %s success, cluster version %s\n", verb, response.Version)
				return err
			})
		},
	}
	a.addClientFlags(cmd, c)
	return cmd
}
