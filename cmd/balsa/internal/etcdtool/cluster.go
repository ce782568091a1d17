package etcdtool

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/cluster"
	"github.com/balsa-raft/balsa/internal/base/osfile"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

var (
	memberArgs  = exactly(1, "member ID is not provided")
	versionArgs = arity{1, 1, "TARGET_VERSION not provided", "too many arguments"}
)

var clusterCommands = []command{
	{path: "member list", build: memberListCommand, check: checkConsistency},
	{path: "member add", build: memberAddCommand, args: arity{1, math.MaxInt, "member name not provided", ""},
		check: checkMemberName},
	{path: "member remove", build: memberRemoveCommand, args: memberArgs},
	{path: "member update", build: memberUpdateCommand, args: memberArgs},
	{path: "member promote", build: memberPromoteCommand, args: memberArgs},
	{path: "move-leader", build: moveLeaderCommand, args: exactly(1, "move-leader command needs 1 argument")},
	{path: "endpoint health"},
	{path: "endpoint status"},
	{path: "endpoint hashkv"},
	{path: "alarm list", args: exactly(0, "alarm list command accepts no arguments")},
	{path: "alarm disarm", args: exactly(0, "alarm disarm command accepts no arguments")},
	{path: "defrag"},
	{path: "downgrade validate", args: versionArgs, check: checkVersion,
		build: downgradeCommand(pb.DowngradeRequest_VALIDATE, "VERSION", "Check a downgrade of etcd")},
	{path: "downgrade enable", args: versionArgs, check: checkVersion,
		build: downgradeCommand(pb.DowngradeRequest_ENABLE, "VERSION", "Start a downgrade of etcd")},
	{path: "downgrade cancel", build: downgradeCommand(pb.DowngradeRequest_CANCEL, "", "Cancel a downgrade")},
	{path: "snapshot save", args: exactly(1, "snapshot save expects one argument <filename>"), check: checkSave,
		failed: func(_ *invocation, err error) error { return reword(err, cli.ExitCanceled, client.StreamText(err)) }},
	{path: "check perf", build: perfCommand, untimed: true},
	{path: "check datascale", build: datascaleCommand, untimed: true},
}

func checkVersion(in *invocation) error {
	if in.args[0] == "" {
		return badArgs("target version not provided")
	}
	return nil
}

func downgradeCommand(action pb.DowngradeRequest_DowngradeAction, usage, short string) func(*cli.App) *cobra.Command {
	return func(a *cli.App) *cobra.Command {
		verb := strings.ToLower(action.String()) // at package initialization, this would parse etcd's descriptors
		use := verb + " " + usage
		return clientCommand(a, use, short, func(ctx context.Context, c *client.Client, args []string) error {
			request := &pb.DowngradeRequest{Action: action}
			if len(args) > 0 {
				request.Version = args[0]
			}
			r, err := call(ctx, c, repeatable, pb.NewMaintenanceClient, pb.MaintenanceClient.Downgrade, request)
			if err != nil {
				return err
			}
			if c.Format == "json" {
				return client.NewPrinter(a, c).JSON(r)
			}
			_, err = fmt.Fprintf(a.Stdout, "Downgrade %s success, cluster version %s\n", verb, r.Version)
			return err
		})
	}
}

func checkSave(in *invocation) error {
	if endpoints, _ := in.flags.GetStringSlice("endpoints"); len(endpoints) != 1 {
		const format = "snapshot must be requested to one selected node, not multiple %v"
		return rejection{fail(cli.ExitCanceled, format, endpoints)}
	}
	if osfile.IsStream(in.args[0]) { // it needs no temporary file beside it
		return nil
	}
	probe, err := os.CreateTemp(filepath.Dir(in.args[0]), filepath.Base(in.args[0])+".part-*")
	if err != nil {
		return fail(cli.ExitCanceled, "could not open %s.part (open %[1]s.part: %v)", in.args[0], errors.Unwrap(err))
	}
	return failure(errors.Join(probe.Close(), osfile.Remove(probe.Name())))
}

func memberListCommand(a *cli.App) *cobra.Command {
	var consistency string
	cmd := clientCommand(a, "list", "List the members", func(ctx context.Context, c *client.Client, _ []string) error {
		r, err := call(ctx, c, repeatable, pb.NewClusterClient, pb.ClusterClient.MemberList,
			&pb.MemberListRequest{Linearizable: consistency == "l"})
		switch p := client.NewPrinter(a, c); {
		case err != nil:
			return err
		case p.Format == "json":
			return p.JSON(client.MemberList{MemberListResponse: r})
		case p.Format == "fields":
			p.MemberFields(r)
		default:
			var rows [][]string
			for _, m := range r.Members {
				rows = append(rows, cluster.MemberRow(m))
			}
			p.Rows(cluster.MemberColumns(), rows)
		}
		return nil
	})
	cmd.Flags().StringVar(&consistency, "consistency", "l", "l (linearizable) or s (serializable)")
	return cmd
}

func checkMemberName(in *invocation) error {
	if len(in.args) == 1 {
		return nil
	}
	parts := []string{"too many arguments"}
	for _, arg := range in.args {
		if strings.HasPrefix(strings.ToLower(arg), "http") {
			parts = append(parts, "did you mean --peer-urls="+arg)
		}
	}
	return badArgs("%s", strings.Join(parts, ", "))
}

// change sends a membership change. Its error has the server's reason, for the log.
func change[Request, Response any](ctx context.Context, c *client.Client,
	method func(pb.ClusterClient, context.Context, Request, ...grpc.CallOption) (Response, error), request Request,
) (response Response, err error) {
	err = c.Change(ctx, func(ctx context.Context, members pb.ClusterClient, reason grpc.CallOption) (err error) {
		response, err = method(members, ctx, request, reason)
		return err
	})
	return response, err
}

func memberAddCommand(a *cli.App) *cobra.Command {
	var peerURLs string
	var learner bool
	cmd := clientCommand(a, "add NAME", "Add a member, and print the variables that start it", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		urls, err := splitPeerURLs(peerURLs)
		if err != nil {
			return err
		}
		r, err := change(ctx, c, pb.ClusterClient.MemberAdd, &pb.MemberAddRequest{PeerURLs: urls, IsLearner: learner})
		if err != nil {
			return err
		}
		if c.Format == "json" {
			return client.NewPrinter(a, c).JSON(r)
		}
		cluster.PrintAdded(a, r, args[0], peerURLs)
		return nil
	})
	cmd.Flags().StringVar(&peerURLs, "peer-urls", "", "peer URLs of the new member, separated by commas")
	cmd.Flags().BoolVar(&learner, "learner", false, "keep it a learner until you promote it")
	return cmd
}

func splitPeerURLs(list string) ([]string, error) {
	if list == "" {
		return nil, badArgs("member peer urls not provided")
	}
	urls := strings.Split(list, ",")
	return urls, checkURLs(urls)
}

// checkURLs has etcd's texts for malformed peer URLs.
func checkURLs(urls []string) error {
	for _, s := range urls {
		s = strings.TrimSpace(s)
		u, err := url.Parse(s)
		if err != nil {
			return failure(err)
		}
		switch _, _, noPort := net.SplitHostPort(u.Host); {
		case u.Scheme == "unix", u.Scheme == "unixs":
		case u.Scheme != "http" && u.Scheme != "https":
			return fail(cli.ExitFailure, "URL scheme must be http, https, unix, or unixs: %s", s)
		case noPort != nil:
			return fail(cli.ExitFailure, `URL address does not have the form "host:port": %s`, s)
		case u.Path != "":
			return fail(cli.ExitFailure, "URL must not contain a path: %s", s)
		}
	}
	return nil
}

// memberCommand returns a command that changes one member. done is the verb of its output.
func memberCommand(a *cli.App, use, short, done string,
	send func(ctx context.Context, c *client.Client, id uint64) (client.Response, error)) *cobra.Command {
	return clientCommand(a, use, short, func(ctx context.Context, c *client.Client, args []string) error {
		id, err := strconv.ParseUint(args[0], 16, 64)
		if err != nil {
			return rejection{badArgs("bad member ID arg (%v), expecting ID in Hex", err)}
		}
		r, err := send(ctx, c, id)
		if err != nil {
			return err
		}
		return client.NewPrinter(a, c).Changed(r,
			fmt.Sprintf("Member %16x %s cluster %16x", id, done, r.GetHeader().GetClusterId()))
	})
}

func memberRemoveCommand(a *cli.App) *cobra.Command {
	return memberCommand(a, "remove ID", "Remove a member", "removed from",
		func(ctx context.Context, c *client.Client, id uint64) (client.Response, error) {
			return change(ctx, c, pb.ClusterClient.MemberRemove, &pb.MemberRemoveRequest{ID: id})
		})
}

func memberPromoteCommand(a *cli.App) *cobra.Command {
	return memberCommand(a, "promote ID", "Promote a learner to a voter", "promoted in",
		func(ctx context.Context, c *client.Client, id uint64) (client.Response, error) {
			return change(ctx, c, pb.ClusterClient.MemberPromote, &pb.MemberPromoteRequest{ID: id})
		})
}

func memberUpdateCommand(a *cli.App) *cobra.Command {
	var peerURLs string
	cmd := memberCommand(a, "update ID", "Change a member's peer URLs", "updated in",
		func(ctx context.Context, c *client.Client, id uint64) (client.Response, error) {
			urls, err := splitPeerURLs(peerURLs)
			if err != nil {
				return nil, err
			}
			return change(ctx, c, pb.ClusterClient.MemberUpdate, &pb.MemberUpdateRequest{ID: id, PeerURLs: urls})
		})
	cmd.Flags().StringVar(&peerURLs, "peer-urls", "", "new peer URLs, separated by commas")
	return cmd
}

func moveLeaderCommand(a *cli.App) *cobra.Command {
	return clientCommand(a, "move-leader ID", "Transfer leadership", func(
		ctx context.Context, c *client.Client, args []string,
	) error {
		target, err := strconv.ParseUint(args[0], 16, 64)
		if err != nil {
			return rejection{badArgs("%v", err)}
		}
		leader, id, err := findLeader(ctx, c)
		if err != nil {
			return err
		}
		r, err := call(ctx, leader, repeatable, pb.NewMaintenanceClient, pb.MaintenanceClient.MoveLeader,
			&pb.MoveLeaderRequest{TargetID: target})
		if err != nil {
			return err
		}
		return client.NewPrinter(a, c).Changed(r, fmt.Sprintf("Leadership transferred from %x to %x", id, target))
	})
}

func findLeader(ctx context.Context, c *client.Client) (_ *client.Client, id uint64, _ error) {
	for i := range c.Endpoints {
		one := onlyEndpoint(c, i)
		s, err := call(ctx, one, repeatable, pb.NewMaintenanceClient, pb.MaintenanceClient.Status, &pb.StatusRequest{})
		if err != nil || s.Leader == s.GetHeader().GetMemberId() {
			return one, s.GetLeader(), err
		}
	}
	return nil, 0, rejection{badArgs("no leader endpoint given at %v", c.RawEndpoints)}
}

func onlyEndpoint(c *client.Client, i int) *client.Client {
	one := *c
	one.Endpoints = c.Endpoints[i : i+1]
	return &one
}
