package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/diagnosis/adminapi"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// changeTimeout is the default timeout of a membership change. It allows for a removed leader to transfer leadership
// first.
const changeTimeout = 15 * time.Second

// memberChange holds the flags that all membership commands share.
type memberChange struct {
	client.Client
	force bool
	flags string // connect a printed command to the same cluster
}

// changeFunc implements a membership command.
type changeFunc func(ctx context.Context, c *memberChange, args []string) error

// changeCommand returns a command that changes the membership of servers.
func changeCommand(a *cli.App, usage, short, long string, args int, run changeFunc) *cobra.Command {
	return sharedChangeCommand(a, usage, short, long, args, run, nil)
}

// sharedChangeCommand is changeCommand with an implementation for applications, which may be nil.
func sharedChangeCommand(
	a *cli.App, usage, short, long string, args int, run, inApplication changeFunc,
) *cobra.Command {
	c := &memberChange{}
	cmd := &cobra.Command{
		Use: usage, Short: short, Long: long, Args: cli.ArgCount(args, args, "members "+usage),
		RunE: func(cmd *cobra.Command, args []string) error {
			c.flags = connectionFlags(cmd.Flags(), &c.Client)
			return run(cmd.Context(), c, args)
		},
	}
	client.AddFlags(a, cmd, &c.Client)
	if inApplication != nil {
		client.ForApplications(cmd, &c.Client, func(ctx context.Context, args []string) error {
			c.flags = connectionFlags(cmd.Flags(), &c.Client)
			return inApplication(ctx, c, args)
		})
	}
	c.Timeout = changeTimeout
	cmd.Flags().Lookup("command-timeout").DefValue = changeTimeout.String()
	cmd.Flags().BoolVar(&c.force, "force", false,
		"apply the change even if the voters that are started and reachable would not form a quorum")
	return cmd
}

// do sends one membership change. pairs is gRPC metadata, for options that etcd's messages cannot express.
func (c *memberChange) do(ctx context.Context, call func(ctx context.Context, cluster pb.ClusterClient,
	reason grpc.CallOption) error, pairs ...string) error {
	if c.force {
		pairs = append(pairs, etcdapi.MetadataForce, "true")
	}
	return c.Change(metadata.AppendToOutgoingContext(ctx, pairs...), call)
}

// roster is a cluster's member list, with lookups for the commands.
type roster struct{ starter.Roster }

// fetchRoster fetches the current members.
func fetchRoster(ctx context.Context, c *client.Client) (r roster, err error) {
	err = c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) (err error) {
		r.Roster, err = starter.AskRoster(ctx, conn)
		return err
	})
	return r, err
}

// findMember returns the member with that name, ID or peer URL.
func findMember(ctx context.Context, c *client.Client, nameOrID string) (*pb.Member, error) {
	r, err := fetchRoster(ctx, c)
	if err != nil {
		return nil, err
	}
	return r.find(nameOrID)
}

var errNoMember = errors.New("not found")

// find returns the member with that name, ID or peer URL.
func (r roster) find(nameOrID string) (*pb.Member, error) {
	var found []*pb.Member
	var known []string
	id, idErr := strconv.ParseUint(strings.TrimPrefix(nameOrID, "0x"), 16, 64)
	for _, m := range r.Members {
		if idErr == nil && m.ID == id {
			return m, nil
		}
		if nameOrID != "" && m.Name == nameOrID || slices.Contains(m.PeerURLs, nameOrID) {
			found = append(found, m)
		}
		known = append(known, memberText(m))
	}
	if len(found) == 1 {
		return found[0], nil
	}
	if len(found) > 1 {
		return nil, cli.InputError("%d members are named %q: use the ID of one of %s", len(found), nameOrID,
			strings.Join(known, ", "))
	}
	return nil, cli.InputError("member %q %w; the members are %s", nameOrID, errNoMember, strings.Join(known, ", "))
}

// memberText names a member in a message.
func memberText(m *pb.Member) string {
	if m.Name == "" {
		return fmt.Sprintf("%x (not started)", m.ID)
	}
	return fmt.Sprintf("%s (%x)", escape.Line(m.Name), m.ID)
}

// peerURLsOf parses the argument PEER-URL, a comma-separated list.
func peerURLsOf(arg string) ([]string, error) {
	urls, err := endpoint.PeerURLs(arg)
	if err != nil {
		return nil, cli.InputError("PEER-URL %w", err)
	}
	return urls, nil
}

func memberAddCommand(a *cli.App) *cobra.Command {
	var learner, asReplica bool
	var peerURLsFlag string
	inApplication := func(ctx context.Context, c *memberChange, args []string) error {
		if asReplica {
			return cli.InputError("an application has no replicas: pass --learner")
		}
		return addToApplication(ctx, a, c, args[0], peerURLsFlag, learner)
	}
	cmd := sharedChangeCommand(a, "add PEER-URL", "Add a member",
		`Add a member, and print how to start it. It joins as a learner and is
promoted automatically once it has caught up. "balsa server --join" on the new
host adds and starts it in one step.

As in etcdctl, "members add NAME --peer-urls=PEER-URL" prints the environment
variables for the new member.

For an application on the library, the argument is ID=HOST:PORT, with the new
member's Config.ID in hexadecimal. With --group, it is only the ID of a host.`, 1, func(ctx context.Context, c *memberChange, args []string) error {
			if peerURLsFlag == "" && !strings.Contains(args[0], ":") {
				return cli.InputError("the peer URL of %s is missing: members add %s --peer-urls=http://HOST:PORT",
					args[0], shell.Quote(args[0]))
			}
			urls, err := peerURLsOf(cmp.Or(peerURLsFlag, args[0]))
			if err != nil {
				return err
			}
			var r *pb.MemberAddResponse
			err = c.do(ctx, func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (err error) {
				request := &pb.MemberAddRequest{PeerURLs: urls, IsLearner: learner || asReplica}
				r, err = cluster.MemberAdd(ctx, request, reason)
				return err
			}, etcdapi.MetadataReplica, strconv.FormatBool(asReplica))
			if err != nil {
				return err
			}
			if c.Format == "json" {
				return client.NewPrinter(a, &c.Client).JSON(r)
			}
			if peerURLsFlag != "" {
				PrintAdded(a, r, args[0], peerURLsFlag)
				if asReplica {
					fmt.Fprintln(a.Stdout, `ETCD_REPLICA="true"`)
				}
				return nil
			}
			promotion := "It is promoted to a voter automatically once it has caught up."
			if asReplica {
				promotion = "As a replica, it serves all clients and does not vote."
			} else if learner {
				promotion = fmt.Sprintf("It stays a learner until you promote it: %s members promote %x",
					a.Program, r.Member.ID)
				promotion = strings.TrimSpace(promotion + " " + c.flags)
			}
			fmt.Fprintf(a.Stdout, "Member %x added to cluster %x. %s\n", r.Member.ID, r.Header.ClusterId, promotion)
			printStart(a, r, c.reports(ctx), asReplica)
			return nil
		}, inApplication)
	cmd.Flags().StringVar(&peerURLsFlag, "peer-urls", "", "peer URLs of the new member; the argument is then its name")
	cmd.Flags().BoolVar(&learner, "learner", false,
		"keep it a learner, which replicates but does not vote, until you promote it")
	cmd.Flags().BoolVar(&asReplica, "replica", false, "make it a replica, which serves all clients but does not vote")
	return cmd
}

// PrintAdded prints what etcdctl prints: the environment variables that start the new server.
func PrintAdded(a *cli.App, r *pb.MemberAddResponse, name, peerURLs string) {
	as := ""
	if r.Member.IsLearner {
		as = "as learner "
	}
	var cluster []string
	for _, m := range r.Members {
		if m.ID == r.Member.ID {
			m.Name = name
		}
		for _, u := range m.PeerURLs {
			cluster = append(cluster, m.Name+"="+u)
		}
	}
	fmt.Fprintf(a.Stdout, "Member %16x added %sto cluster %16x\n\n", r.Member.ID, as, r.Header.ClusterId)
	fmt.Fprintf(a.Stdout, "ETCD_NAME=%s\nETCD_INITIAL_CLUSTER=%s\n"+
		"ETCD_INITIAL_ADVERTISE_PEER_URLS=%s\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n",
		shell.DoubleQuote(name), shell.DoubleQuote(strings.Join(cluster, ",")), shell.DoubleQuote(peerURLs))
}

func memberRemoveCommand(a *cli.App) *cobra.Command {
	var ifExists bool
	inApplication := func(ctx context.Context, c *memberChange, args []string) error {
		for _, name := range args {
			err := changeApplication(ctx, a, &c.Client, adminapi.Change{Action: adminapi.Remove, Force: c.force}, name,
				"Member %s removed.")
			if isAbsent := ifExists && errors.Is(err, errNoMember); err != nil && !isAbsent {
				return err
			}
		}
		return nil
	}
	cmd := sharedChangeCommand(a, "remove ID|NAME", "Remove a member",
		`Remove a member. Its server exits, and its data directory cannot be used again:
the host can rejoin only as a new member.

With --if-exists the command takes any number of IDs, names or peer URLs, and
removes those that are members, one after another. It is safe to repeat.`,
		1, func(ctx context.Context, c *memberChange, args []string) error {
			for _, name := range args {
				m, err := findMember(ctx, &c.Client, name)
				if ifExists && errors.Is(err, errNoMember) {
					continue
				}
				if err != nil {
					return err
				}
				if err := removeMember(ctx, a, c, m); err != nil {
					return err
				}
			}
			return nil
		}, inApplication)
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "accept several members, and skip those that do not exist")
	one := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if ifExists && len(args) > 0 {
			return nil
		}
		return one(cmd, args)
	}
	return cmd
}

func removeMember(ctx context.Context, a *cli.App, c *memberChange, m *pb.Member) error {
	done := fmt.Sprintf("Member %s removed.", memberText(m))
	if m.Name != "" {
		done += " Its server exits on its own; delete its data directory."
	}
	return applyChange(ctx, a, c, done,
		func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (any, error) {
			return cluster.MemberRemove(ctx, &pb.MemberRemoveRequest{ID: m.ID}, reason)
		})
}

// applyChange sends a membership change, and then prints done, or the response as JSON.
func applyChange(ctx context.Context, a *cli.App, c *memberChange, done string,
	call func(context.Context, pb.ClusterClient, grpc.CallOption) (any, error)) error {
	var response any
	err := c.do(ctx, func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (err error) {
		response, err = call(ctx, cluster, reason)
		return err
	})
	if err != nil {
		return err
	}
	if c.Format == "json" {
		return client.NewPrinter(a, &c.Client).JSON(response)
	}
	fmt.Fprintln(a.Stdout, escape.Lines(done))
	return nil
}

func memberPromoteCommand(a *cli.App) *cobra.Command {
	return sharedChangeCommand(a, "promote ID|NAME", "Promote a learner to a voter",
		"Promote a learner or a replica that has caught up to a voter.", 1,
		func(ctx context.Context, c *memberChange, args []string) error {
			m, err := findMember(ctx, &c.Client, args[0])
			if err != nil {
				return err
			}
			return applyChange(ctx, a, c, fmt.Sprintf("Member %s promoted to voter.", memberText(m)),
				func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (any, error) {
					return cluster.MemberPromote(ctx, &pb.MemberPromoteRequest{ID: m.ID}, reason)
				})
		},
		func(ctx context.Context, c *memberChange, args []string) error {
			return changeApplication(ctx, a, &c.Client, adminapi.Change{Action: adminapi.Promote, Force: c.force},
				args[0], "Member %s promoted to voter.")
		})
}

func memberUpdateCommand(a *cli.App) *cobra.Command {
	var peerURLsFlag string
	cmd := changeCommand(a, "update ID|NAME PEER-URL", "Change a member's peer URLs",
		`Change a member's peer URLs. Then restart it at the new address with the same
data directory; it keeps its ID.`,
		2, func(ctx context.Context, c *memberChange, args []string) error {
			urls, err := peerURLsOf(append(args, peerURLsFlag)[1])
			if err != nil {
				return err
			}
			all, err := fetchRoster(ctx, &c.Client)
			if err != nil {
				return err
			}
			m, err := all.find(args[0])
			if err != nil {
				return err
			}
			done := fmt.Sprintf("Member %s now has the peer URLs %s.", memberText(m), strings.Join(urls, ","))
			if peerURLsFlag != "" { // as in etcdctl
				done = fmt.Sprintf("Member %16x updated in cluster %16x", m.ID, all.Cluster)
			}
			return applyChange(ctx, a, c, done,
				func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (any, error) {
					return cluster.MemberUpdate(ctx, &pb.MemberUpdateRequest{ID: m.ID, PeerURLs: urls}, reason)
				})
		})
	cmd.Flags().StringVar(&peerURLsFlag, "peer-urls", "", "alternative to the argument PEER-URL")
	both := cmd.Args
	cmd.Args = func(cmd *cobra.Command, args []string) error {
		if peerURLsFlag != "" {
			return cli.ArgCount(1, 1, "members update ID|NAME --peer-urls=PEER-URL")(cmd, args)
		}
		return both(cmd, args)
	}
	return cmd
}

func memberReplaceCommand(a *cli.App) *cobra.Command {
	return changeCommand(a, "replace ID|NAME PEER-URL", "Replace a member that has lost its data",
		`Replace a member that has lost its data directory, in one membership change, and
print how to start the new member. PEER-URL may be the old member's
URL. The new member is promoted automatically once it has caught up, unless it
replaces a learner or a replica, whose role it keeps.`,
		2, func(ctx context.Context, c *memberChange, args []string) error {
			urls, err := peerURLsOf(args[1])
			if err != nil {
				return err
			}
			old, err := findMember(ctx, &c.Client, args[0])
			if err != nil {
				return err
			}
			reports := c.reports(ctx)
			warnIfServing(a, old, reports)
			var added *pb.MemberAddResponse
			err = c.do(ctx, func(ctx context.Context, cluster pb.ClusterClient, reason grpc.CallOption) (err error) {
				added, err = cluster.MemberAdd(ctx, &pb.MemberAddRequest{PeerURLs: urls, IsLearner: old.IsLearner},
					reason)
				return err
			}, etcdapi.MetadataReplaces, strconv.FormatUint(old.ID, 16))
			if err != nil {
				return err
			}
			if c.Format == "json" {
				return client.NewPrinter(a, &c.Client).JSON(added)
			}
			fmt.Fprintf(a.Stdout, "Member %x replaces %s in cluster %x.\n",
				added.Member.ID, memberText(old), added.Header.ClusterId)
			printStart(a, added, reports, old.IsLearner && isReportedReplica(old, reports))
			return nil
		})
}
