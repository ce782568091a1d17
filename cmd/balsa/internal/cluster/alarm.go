package cluster

import (
	"context"
	"fmt"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// AlarmCommand returns "balsa alarm".
func AlarmCommand(a *cli.App) *cobra.Command {
	cmd := &cobra.Command{
		Use: "alarm", Short: "List or disarm alarms",
		Long: `List the alarms that members have raised (NOSPACE, CORRUPT), or disarm them
after you have fixed the cause.`,
		Args: cli.UnknownCommand,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	client.AddParentFlags(a, cmd)
	cmd.AddCommand(alarmActionCommand(a, "list", "List all alarms", pb.AlarmRequest_GET),
		alarmActionCommand(a, "disarm", "Disarm all alarms", pb.AlarmRequest_DEACTIVATE))
	return cmd
}

func alarmActionCommand(a *cli.App, verb, short string, action pb.AlarmRequest_AlarmAction) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use: verb, Short: short, Args: cli.ArgCount(0, 0, "alarm "+verb+" [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Call(cmd.Context(), true, func(ctx context.Context, conn *grpc.ClientConn) error {
				alarms := pb.NewMaintenanceClient(conn)
				r, err := alarms.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_GET})
				if err != nil {
					return err
				}
				if action == pb.AlarmRequest_DEACTIVATE {
					if r, err = disarm(ctx, alarms, r); err != nil {
						return err
					}
				}
				return printAlarms(client.NewPrinter(a, c), r)
			})
		},
	}
	client.AddFlags(a, cmd, c)
	return cmd
}

// disarm disarms the alarms one by one, and returns them.
func disarm(ctx context.Context, client pb.MaintenanceClient, armed *pb.AlarmResponse) (*pb.AlarmResponse, error) {
	disarmed := &pb.AlarmResponse{} // without a header, as in etcdctl
	for _, alarm := range armed.Alarms {
		r, err := client.Alarm(ctx, &pb.AlarmRequest{Action: pb.AlarmRequest_DEACTIVATE, MemberID: alarm.MemberID,
			Alarm: alarm.Alarm})
		if err != nil {
			return nil, err
		}
		disarmed.Alarms = append(disarmed.Alarms, r.Alarms...)
	}
	return disarmed, nil
}

func printAlarms(p *client.Printer, r *pb.AlarmResponse) error {
	switch p.Format {
	case "json":
		return p.JSON(r)
	case "fields":
		p.HeaderFields(r.Header)
		for _, alarm := range r.Alarms {
			p.IDField("MemberID", alarm.MemberID)
			p.Field("AlarmType", alarm.Alarm)
			fmt.Fprintln(p.W)
		}
		return nil
	}
	var rows [][]string
	for _, alarm := range r.Alarms {
		rows = append(rows, []string{fmt.Sprintf("%x", alarm.MemberID), alarm.Alarm.String()})
		if p.AsTool {
			fmt.Fprintln(p.W, etcdapi.StatusAlarm{Member: alarm.MemberID, Type: alarm.Alarm.String()})
		} else if p.Format == "simple" {
			fmt.Fprintf(p.W, "memberID:%d alarm:%s \n", alarm.MemberID, alarm.Alarm)
		}
	}
	if p.Format == "table" {
		p.Table([]string{"member", "alarm"}, rows)
	}
	return nil
}
