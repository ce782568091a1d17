package cluster

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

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

func memberVotersCommand(a *cli.App) *cobra.Command {
	cmd := changeCommand(a, "voters ID|NAME,...", "Change all voters at once, to switch sites",
		`Make these members the voters, and all other voters replicas, in one atomic
change. All members keep serving their clients. The command returns once one of
the new voters leads, and is safe to repeat.

It changes nothing unless the new voters are healthy and caught up, reach each
other, and have the TLS and backup settings of the present voters.`,
		1, func(ctx context.Context, c *memberChange, args []string) error { return setVoters(ctx, a, c, args) })
	cmd.Args = cli.ArgCount(1, math.MaxInt, "members "+cmd.Use)
	cmd.Flags().Lookup("force").Usage = "accept missing or failing TLS and backup settings"
	return cmd
}

func setVoters(ctx context.Context, a *cli.App, c *memberChange, args []string) error {
	all, err := fetchRoster(ctx, &c.Client)
	if err != nil {
		return err
	}
	voters, err := all.findAll(args)
	if err != nil {
		return err
	}
	var ids []string
	for _, m := range voters {
		ids = append(ids, strconv.FormatUint(m.ID, 16))
	}
	ctx = metadata.AppendToOutgoingContext(ctx, etcdapi.MetadataVoters, strings.Join(ids, ","))
	return applyChange(ctx, a, c, all.switchoverText(voters),
		func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (any, error) {
			r, err := cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{}, reason)
			if etcdapi.IsError(err, rpctypes.ErrGRPCMemberBadURLs) {
				return nil, errNoSwitchover
			}
			return r, err
		})
}

var errNoSwitchover = status.Error(codes.FailedPrecondition, "this server cannot change the voters: set --endpoints "+
	"to a healthy member that runs this release of Balsa")

// findAll returns the members in comma-separated lists. A shell splits "n1, n2" into "n1," and "n2".
func (r roster) findAll(lists []string) (found []*pb.Member, _ error) {
	var names []string
	for i, list := range lists {
		if i < len(lists)-1 {
			list = strings.TrimSuffix(list, ",")
		}
		names = append(names, strings.Split(list, ",")...)
	}
	for _, name := range names {
		name = strings.TrimSpace(name)
		if name == "" {
			return nil, cli.InputError("%q has an empty name: list the voters as in n1,n2,n3", strings.Join(lists, " "))
		}
		m, err := r.find(name)
		if err != nil {
			return nil, err
		}
		if slices.Contains(found, m) {
			return nil, cli.InputError("member %s is listed twice: list each voter once", memberText(m))
		}
		found = append(found, m)
	}
	return found, nil
}

func (r roster) switchoverText(voters []*pb.Member) string {
	var voting, demoted []string
	for _, m := range voters {
		voting = append(voting, memberText(m))
	}
	for _, m := range r.Members {
		if !m.IsLearner && !slices.Contains(voters, m) {
			demoted = append(demoted, memberText(m))
		}
	}
	slices.Sort(demoted)
	text := fmt.Sprintf("The voters are %s.", strings.Join(voting, ", "))
	if len(demoted) > 0 {
		text += fmt.Sprintf("\nNow replicas: %s.", strings.Join(demoted, ", "))
	}
	if len(voters) < 3 {
		text += "\nWith fewer than three voters, the cluster loses its quorum if one fails."
	}
	return text
}
