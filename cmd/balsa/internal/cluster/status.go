// Package cluster implements the commands that inspect and maintain a cluster: status, top, members, move-leader,
// endpoint, alarm, defrag and downgrade.
package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/dial"
	"github.com/balsa-raft/balsa/server"
	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// memberStatus is what one member says of itself, or why it says nothing.
type memberStatus struct {
	Endpoint string             `json:"Endpoint"`
	Name     string             `json:"Name,omitempty"`
	Status   *pb.StatusResponse `json:"Status,omitempty"`
	// CatchingUp are the IDs, in hexadecimal, of the learners that are to become voters. Pending is what the
	// change of the members that is under way waits for. Both are what this member knows.
	CatchingUp []string `json:"CatchingUp,omitempty"`
	Pending    string   `json:"Pending,omitempty"`
	// Level is the highest level that this member understands, and LevelInUse the one that it must understand: see
	// server.Brings.
	Level      int `json:"Level,omitempty"`
	LevelInUse int `json:"LevelInUse,omitempty"`

	Error string `json:"Error,omitempty"`

	at        target     // where it is asked
	member    *pb.Member // as the members that were asked know it; nil if they do not
	unstarted bool       // it was added, and no other member has heard of it since
	lag       uint64     // entries that were committed some time ago, and that it has not applied yet
}

func StatusCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the state of the cluster",
		Long: `Show the state of the cluster: what is wrong, and how each member is. Every
member that the servers asked know of is asked for its own view.`,
		Args: cli.ArgCount(0, 0, "status [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runStatus(cmd.Context(), a, c)
		},
	}
	client.AddFlags(a, cmd, c)
	client.AddTextFormat(a, cmd, c)
	return cmd
}

func runStatus(ctx context.Context, a *cli.App, c *client.Client) error {
	all, err := discover(ctx, c)
	if err != nil {
		return err
	}
	var wait sync.WaitGroup
	for _, m := range all {
		if m.unstarted {
			continue
		}
		wait.Add(1)
		go func() {
			defer wait.Done()
			fetchStatus(ctx, c, m)
		}()
	}
	wait.Wait()
	for _, m := range all {
		if m.unstarted {
			m.Error = "not started, or catching up"
		}
	}
	if c.Format == "text" {
		findLagging(ctx, c, all)
	}
	if err := printStatus(client.NewPrinter(a, c), all); err != nil {
		return err
	}
	var down []string
	for _, m := range all {
		if m.Error != "" && !m.unstarted {
			down = append(down, strings.TrimSpace(m.Name+" "+m.Endpoint))
		}
	}
	if len(down) > 0 && c.Format == "text" { // the text says more already
		return fmt.Errorf("%d of %d members did not answer", len(down), len(all))
	}
	if len(down) > 0 {
		return fmt.Errorf("%d of %d members did not answer: %s", len(down), len(all), strings.Join(down, ", "))
	}
	return nil
}

// discoverTimeout is how long a server may take to say which members it knows. It answers at once, unless it has
// started and still waits for a leader.
const discoverTimeout = 2500 * time.Millisecond

// discover returns the members that the endpoints know, and the endpoints themselves. It asks for what each server
// has, and not for what the cluster agrees on: people need "balsa status" when a cluster does not agree.
func discover(ctx context.Context, c *client.Client) ([]*memberStatus, error) {
	var all []*memberStatus
	seen := map[string]bool{}
	add := func(e target, member *pb.Member) {
		if !seen[e.address] {
			seen[e.address] = true
			all = append(all, &memberStatus{Endpoint: e.address, Name: member.GetName(), at: e, member: member})
		}
	}
	list, err := anyMemberList(ctx, c)
	if err != nil {
		return nil, err
	}
	for _, m := range list {
		if unstartedMember(m) {
			all = append(all, &memberStatus{member: m, unstarted: true})
		}
		if places := memberTargets(c, m); len(places) > 0 && places[0].address != "" {
			add(places[0], m) // one URL of each member is enough
		}
	}
	// No member has published its URLs yet.
	if !slices.ContainsFunc(all, func(m *memberStatus) bool { return !m.unstarted }) {
		for _, e := range givenTargets(c) {
			add(e, nil)
		}
	}
	sort.SliceStable(all, func(i, j int) bool { return all[i].Name < all[j].Name })
	return all, nil
}

// anyMemberList returns the members as the first endpoint that answers knows them. It asks all endpoints at the
// same time: a machine that is gone says nothing, and one after another they would use up the time. The list is
// empty if no endpoint that answers can name the members yet.
func anyMemberList(ctx context.Context, c *client.Client) ([]*pb.Member, error) {
	lists, answers := make([][]*pb.Member, len(c.Endpoints)), make([]bool, len(c.Endpoints))
	errs := callEach(ctx, c, givenTargets(c), func(ctx context.Context, i int, conn *grpc.ClientConn) error {
		ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
		defer cancel()
		r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
		lists[i] = r.GetMembers()
		code := status.Code(err)
		answers[i] = err == nil || code == codes.Unavailable || code == codes.FailedPrecondition ||
			client.IsMessage(status.Convert(err).Message(), rpctypes.ErrGRPCNotSupportedForLearner)
		return err
	})
	for _, list := range lists {
		if len(list) > 0 {
			return list, nil
		}
	}
	if slices.Contains(answers, true) {
		return nil, nil
	}
	return nil, allUnreachable(errs)
}

// allUnreachable makes one error of the errors of several endpoints.
func allUnreachable(errs []error) error {
	var failures []error
	var one *client.UnreachableError
	for _, err := range errs {
		if !errors.As(err, &one) {
			return err
		}
		failures = append(failures, one.Failures...)
	}
	return &cli.ExitError{Code: cli.ExitConnect, Err: &client.UnreachableError{Failures: failures, Hint: one.Hint}}
}

func fetchStatus(ctx context.Context, c *client.Client, m *memberStatus) {
	if m.at.err != nil {
		m.Error = m.at.err.Error()
		return
	}
	one := *c
	one.Endpoints = []string{m.Endpoint}
	err := one.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		var header metadata.MD
		r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Header(&header))
		m.Status, m.CatchingUp, m.Pending = r, header.Get(server.MetadataCatchingUp),
			strings.Join(header.Get(server.MetadataPending), "; ")
		m.setLevels(header)
		return err
	})
	if err != nil {
		m.Status, m.Error = nil, reason(err)
		if errors.Is(err, dial.ErrNoGRPC) {
			m.Error = cmp.Or(diskFullReason(ctx, c, m.Endpoint), m.Error)
		}
	}
}

// reason returns why an endpoint did not answer, without the name of the endpoint.
func reason(err error) string {
	var connect *client.ConnectError
	if errors.As(err, &connect) {
		return connect.Err.Error()
	}
	return err.Error()
}

func printStatus(p *client.Printer, all []*memberStatus) error {
	switch p.Format {
	case "json":
		return p.JSON(all)
	case "fields":
		return printEndpointStatus(p, respondingStates(all))
	case "text":
		printStatusText(p, all)
		return nil
	}
	var rows [][]string
	for _, m := range all {
		if m.Status == nil {
			id := ""
			if m.unstarted {
				id = fmt.Sprintf("%x", m.member.ID)
			}
			rows = append(rows, []string{m.Endpoint, id, m.Name, "", "", "", learner(all, id, false), "", "", "",
				m.Error})
			continue
		}
		s := m.Status
		rows = append(rows, []string{
			m.Endpoint, m.id(), m.Name, s.Version, client.BytesText(s.DbSize),
			fmt.Sprint(m.leads()), learner(all, m.id(), s.IsLearner), fmt.Sprint(s.RaftTerm),
			fmt.Sprint(s.RaftIndex), fmt.Sprint(s.RaftAppliedIndex), strings.Join(s.Errors, ", "),
		})
	}
	p.Rows([]string{"endpoint", "id", "name", "version", "db size", "is leader", "is learner", "raft term",
		"raft index", "applied", "errors"}, rows)
	if pending := pending(all); pending != "" && p.Format == "table" {
		fmt.Fprintf(p.W, "A change of the members is under way. It waits: %s\n", pending)
	}
	return nil
}

func (m *memberStatus) id() string { return fmt.Sprintf("%x", m.Status.GetHeader().GetMemberId()) }
func (m *memberStatus) leads() bool {
	return m.Status.GetLeader() != 0 && m.Status.GetLeader() == m.Status.GetHeader().GetMemberId()
}

// learner says whether a member is a learner, and whether it stays one or becomes a voter once it has caught up.
// Other members know that.
func learner(all []*memberStatus, id string, isLearner bool) string {
	if slices.ContainsFunc(all, func(m *memberStatus) bool { return slices.Contains(m.CatchingUp, id) }) {
		return "catching up"
	}
	return fmt.Sprint(isLearner)
}

// pending returns what a change of the members waits for. If there is a leader, it is the leader's answer.
func pending(all []*memberStatus) (waits string) {
	for _, m := range all {
		if m.Pending != "" && (waits == "" || m.leads()) {
			waits = m.Pending
		}
	}
	return waits
}

// diskFullReason returns what a server says that speaks no gRPC, because it waits for room on its disk. It returns
// nothing if the server is another one.
func diskFullReason(ctx context.Context, c *client.Client, endpoint string) string {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	url := endpoint
	if !strings.Contains(url, "://") {
		url = "http://" + endpoint
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url+"/readyz", nil)
	if err != nil {
		return ""
	}
	web := &http.Transport{TLSClientConfig: c.TLS.Config(r.URL.Hostname()), DisableKeepAlives: true}
	answer, err := web.RoundTrip(r)
	if err != nil {
		return ""
	}
	defer answer.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<10))
	reason, ok := bytes.CutPrefix(bytes.TrimSpace(text), []byte(server.WaitsForRoom))
	if !ok {
		return ""
	}
	return string(reason)
}
