package cluster

import (
	"context"
	"fmt"
	"strings"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
)

// MembersCommand returns "balsa members".
func MembersCommand(a *cli.App) *cobra.Command {
	cmd := memberListCommand(a, "members", "List, add, remove or replace members")
	cmd.Aliases = []string{"member"}
	cmd.Args = cli.UnknownCommand
	cmd.Long = "List or change the members of the cluster. Any member can serve these commands."
	cmd.AddCommand(memberListCommand(a, "list", "List the members of the cluster"),
		memberAddCommand(a), memberRemoveCommand(a), memberReplaceCommand(a), memberPromoteCommand(a),
		memberUpdateCommand(a), memberPriorityCommand(a), memberVotersCommand(a), memberArchiveCommand(a))
	return cmd
}

func memberListCommand(a *cli.App, use, short string) *cobra.Command {
	c, consistency := &client.Client{}, ""
	list := func(ctx context.Context, with func(context.Context, *cli.App, *client.Client, bool) error) error {
		if consistency != "l" && consistency != "s" {
			return cli.InputError("--consistency %q: choose l or s", consistency)
		}
		return with(ctx, a, c, consistency == "l")
	}
	cmd := &cobra.Command{
		Use: use, Short: short, Args: cli.ArgCount(0, 0, "members list [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error { return list(cmd.Context(), listMembers) },
	}
	cmd.Flags().StringVar(&consistency, "consistency", "l",
		"l (linearizable) or s (serializable: the endpoint's own view, works without a leader)")
	client.AddFlags(a, cmd, c)
	client.AddTextFormat(a, cmd, c)
	client.ForApplications(cmd, c, func(ctx context.Context, _ []string) error { return list(ctx, listApplication) })
	return cmd
}

func listMembers(ctx context.Context, a *cli.App, c *client.Client, linearizable bool) error {
	list, err := fetchMemberList(ctx, c, linearizable)
	if err != nil {
		return err
	}
	if list.Pending != "" { // the leader's view is more accurate
		all := roster{starter.Roster{Cluster: list.GetHeader().GetClusterId(), Members: list.Members}}
		if leader, err := clientFor(ctx, c, all, list.Leader); err == nil {
			if at, err := fetchMemberList(ctx, leader, false); err == nil {
				list.Pending = at.Pending
			}
		}
	}
	if len(list.Replicas) > 0 && c.Format != "fields" {
		fetchLags(ctx, c, &list)
	}
	return printMembers(client.NewPrinter(a, c), list)
}

// fetchMemberList fetches the members and the leader from one server.
func fetchMemberList(ctx context.Context, c *client.Client, linearizable bool) (list client.MemberList, err error) {
	err = c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		var header metadata.MD
		r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: linearizable},
			grpc.Header(&header))
		if err != nil {
			return err
		}
		list = client.MemberList{MemberListResponse: r, CatchingUp: header.Get(etcdapi.MetadataCatchingUp),
			Pending: strings.Join(header.Get(etcdapi.MetadataPending), "; ")}
		list.Priorities = etcdapi.ParsePriorityEntries(header.Get(etcdapi.MetadataPriority))
		list.Replicas = unmeasuredReplicas(header.Get(etcdapi.MetadataReplica))
		if s, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}); err == nil {
			list.Leader = s.Leader
		}
		return nil
	})
	return list, err
}

func printMembersText(p *client.Printer, l client.MemberList) {
	var rows [][]string
	for _, m := range l.Members {
		role := l.Role(m)
		if unstartedMember(m) {
			role = "joining"
		}
		rows = append(rows, []string{fmt.Sprintf("%x", m.ID), m.Name, role, strings.Join(m.PeerURLs, ","),
			strings.Join(m.ClientURLs, ",")})
	}
	header, rows := withPriorities(l, "PRIORITY", []string{"ID", "NAME", "ROLE", "PEERS", "CLIENTS"}, rows)
	p.Columns(withLags(l.Members, l.Replica, "LAG", header, rows))
	if l.Pending != "" {
		p.Paragraph("", fmt.Sprintf("A membership change is pending: %s.", l.Pending))
	}
	printTakeover(p, l.Takeover)
}

func printMembers(p *client.Printer, l client.MemberList) error {
	switch p.Format {
	case "json":
		return p.JSON(l)
	case "fields":
		p.MemberFields(l.MemberListResponse)
		return nil
	}
	if p.Format == "text" {
		printMembersText(p, l)
		return nil
	}
	var rows [][]string
	for _, m := range l.Members {
		rows = append(rows, append(MemberRow(m), l.Role(m)))
	}
	header, rows := withPriorities(l, "priority", append(MemberColumns(), "role"), rows)
	p.Rows(withLags(l.Members, l.Replica, "lag", header, rows))
	if l.Pending != "" && p.Format == "table" {
		p.Linef("A membership change is pending: %s", l.Pending)
	}
	printTakeover(p, l.Takeover)
	return nil
}

// MemberColumns returns the titles of etcdctl's member list.
func MemberColumns() []string {
	return []string{"id", "status", "name", "peer addrs", "client addrs", "is learner"}
}

// MemberRow returns the cells for MemberColumns.
func MemberRow(m *pb.Member) []string {
	state := "started"
	if m.Name == "" {
		state = "unstarted"
	}
	return []string{fmt.Sprintf("%x", m.ID), state, m.Name, strings.Join(m.PeerURLs, ","),
		strings.Join(m.ClientURLs, ","), fmt.Sprint(m.IsLearner)}
}

// withPriorities adds a last column, but only if a member has a priority: scripts parse these tables.
func withPriorities(l client.MemberList, title string, header []string, rows [][]string) ([]string, [][]string) {
	if len(l.Priorities) == 0 {
		return header, rows
	}
	for i, m := range l.Members {
		rows[i] = append(rows[i], fmt.Sprint(l.Priorities[fmt.Sprintf("%x", m.ID)]))
	}
	return append(header, title), rows
}
