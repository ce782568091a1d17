package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
)

// MoveLeaderCommand returns "balsa move-leader".
func MoveLeaderCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use:   "move-leader ID|NAME",
		Short: "Transfer leadership to another member",
		Long: `Transfer leadership to another member, which must be a healthy voter.
--endpoints may name any member; the command finds the leader.`,
		Args: cli.ArgCount(1, 1, "move-leader ID|NAME"),
		RunE: func(cmd *cobra.Command, args []string) error {
			return moveLeader(cmd.Context(), a, c, args[0])
		},
	}
	client.AddFlags(a, cmd, c)
	client.ForApplications(cmd, c, func(ctx context.Context, args []string) error {
		change := adminapi.Change{Action: adminapi.MoveLeader}
		return changeApplication(ctx, a, c, change, args[0], "Member %s is the leader.")
	})
	return cmd
}

func moveLeader(ctx context.Context, a *cli.App, c *client.Client, nameOrID string) error {
	all, err := fetchRoster(ctx, c)
	if err != nil {
		return err
	}
	target, err := all.find(nameOrID)
	if err != nil {
		return err
	}
	for end := time.Now().Add(c.Timeout); ; {
		leader, err := fetchLeader(ctx, c)
		if err != nil {
			return err
		}
		if leader == target.ID {
			fmt.Fprintf(a.Stdout, "Member %s is the leader.\n", memberText(target))
			return nil
		}
		there, err := clientFor(ctx, c, all, leader)
		if err != nil {
			return err
		}
		err = there.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
			_, err := pb.NewMaintenanceClient(conn).MoveLeader(ctx, &pb.MoveLeaderRequest{TargetID: target.ID})
			return err
		})
		switch {
		case err == nil:
		// Another member has become the leader meanwhile.
		case client.FailedWith(err, rpctypes.ErrGRPCNotLeader) && time.Now().Before(end):
		case client.FailedWith(err, rpctypes.ErrGRPCBadLeaderTransferee) && target.IsLearner && target.Name != "":
			return fmt.Errorf("%w: cannot transfer leadership to %s: it is a learner or a replica. Make it a voter "+
				`first, with "balsa members promote" or "balsa members voters"`, err, memberText(target))
		case client.FailedWith(err, rpctypes.ErrGRPCBadLeaderTransferee):
			return fmt.Errorf("%w: cannot transfer leadership to %s: it is a learner, or has not caught up yet",
				err, memberText(target))
		default:
			return err
		}
	}
}

// fetchLeader returns the leader's ID.
func fetchLeader(ctx context.Context, c *client.Client) (id uint64, err error) {
	err = c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		s, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{})
		if err == nil && s.Leader == 0 {
			return rpctypes.ErrGRPCNoLeader
		}
		id = s.GetLeader()
		return err
	})
	return id, err
}

// clientFor returns a client that contacts only the leader, whose ID is id.
func clientFor(ctx context.Context, c *client.Client, all roster, id uint64) (*client.Client, error) {
	// Without the other members, the locator uses a relay even if only the leader's URL fails.
	all.Members = slices.DeleteFunc(slices.Clone(all.Members), func(m *pb.Member) bool { return m.ID != id })
	one := *c
	one.Endpoints = nil
	for _, m := range newLocator(ctx, c, fetchStatus).locate(ctx, all.Roster) {
		mayBeLoadBalancer := m.at.err == errOtherMember // a later attempt can reach the leader
		if m.at.err != nil && !mayBeLoadBalancer {
			return nil, fmt.Errorf("cannot contact the leader %s: %w", memberText(m.member), m.at.err)
		}
		for _, e := range m.targets(c) {
			if e.err == nil {
				one.Endpoints = append(one.Endpoints, e.address)
			}
		}
		one.Member = m.at.member
		one.Hint = "member " + memberText(m.member) + " is the leader: add an address of it to --endpoints"
	}
	return &one, nil
}
