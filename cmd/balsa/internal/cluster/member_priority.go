package cluster

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
)

func memberPriorityCommand(a *cli.App) *cobra.Command {
	return changeCommand(a, "priority ID|NAME PRIORITY", "Change a member's leader priority",
		`Change a member's leader priority, from 0 (the default) to 255. Leadership moves
to the healthy voter with the highest priority. A member that has the setting
--leader-priority returns to that value at its next start.`,
		2, func(ctx context.Context, c *memberChange, args []string) error {
			wanted, err := etcdapi.ParsePriority(args[1])
			if err != nil {
				return cli.InputError("PRIORITY %q %w", args[1], err)
			}
			m, err := findMember(ctx, &c.Client, args[0])
			if err != nil {
				return err
			}
			ctx = metadata.AppendToOutgoingContext(ctx, etcdapi.MetadataPriority, args[1])
			return applyChange(ctx, a, c, fmt.Sprintf("Member %s now has priority %d.", memberText(m), wanted),
				func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (any, error) {
					r, err := cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: m.ID}, reason)
					if etcdapi.IsError(err, rpctypes.ErrGRPCMemberBadURLs) {
						return nil, fmt.Errorf("%s: %w", rpctypes.ErrorDesc(err), errNoPriorities)
					}
					return r, err
				})
		})
}

var errNoPriorities = status.Error(codes.FailedPrecondition,
	"this server cannot change priorities: set --endpoints to a member that runs this release of Balsa")
