// Package cluster implements the commands that inspect and maintain a cluster: status, doctor, top, members,
// move-leader, endpoint, alarm and defrag.
package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/base/condition"
	"github.com/balsa-raft/balsa/internal/base/escape"
	"github.com/balsa-raft/balsa/internal/base/oserr"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/dial"
	"github.com/balsa-raft/balsa/internal/server/start/starter"
)

// memberStatus is one member's status, or the error from fetching it.
type memberStatus struct {
	Endpoint string             `json:"Endpoint"`
	Name     string             `json:"Name,omitempty"`
	Status   *pb.StatusResponse `json:"Status,omitempty"`
	// CatchingUp are the hexadecimal IDs of the learners that will be promoted. Pending is what the pending membership
	// change waits for. Both are this member's view.
	CatchingUp []string `json:"CatchingUp,omitempty"`
	Pending    string   `json:"Pending,omitempty"`
	// Level is the highest feature level that this member supports, and LevelInUse the one that it must support: see
	// etcdapi.Brings.
	Level      int `json:"Level,omitempty"`
	LevelInUse int `json:"LevelInUse,omitempty"`
	// See etcdapi.MetadataBackupAge and etcdapi.MetadataBackupError.
	BackupAge   string `json:"BackupAge,omitempty"`
	BackupError string `json:"BackupError,omitempty"`

	Replica *diagnosis.ReplicaState `json:"Replica,omitempty"` // nil unless it is one

	Error     string         `json:"Error,omitempty"`
	Condition condition.Kind `json:"Condition,omitempty"` // the kind of Error, if it has one

	at        target            // the endpoint to query
	member    *pb.Member        // its entry in the member list; nil if there is none
	unstarted bool              // it was added, and has never connected
	failure   diagnosis.Failure // how far the query has come, if Error is set
	detail    condition.Detail  // of Condition
	version   string            // Balsa's; empty for etcd
	warnings  []string          // see etcdapi.MetadataWarnings
	survey    *diagnosis.Survey // nil unless it has sent one
	isNoUser  bool              // the client's certificate or token names no user, and gets no survey
	lag       uint64            // number of entries that were committed some time ago and are not applied yet

	// See locator.
	incarnations  []string      // see dial.MetadataIncarnations
	probe         *probe        // set if a server has responded at an advertised URL that gets no login
	isGiven       bool          // Endpoint is one of --endpoints
	needsLogin    bool          // the query has failed with client.ErrLoginWithheld
	isRerouted    bool          // Endpoint gets no login, so the requests go to one of --endpoints
	sharesURL     bool          // another member advertises the same URL
	urlOutOfReach bool          // its advertised URL does not lead to it from here, which is no fault
	brokenURL     *memberStatus // the failed query of its advertised URL, if that is a fault, and another route works
}

// StatusCommand returns "balsa status".
func StatusCommand(a *cli.App) *cobra.Command {
	c := &client.Client{}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the cluster and its members",
		Long: `Show the health of the cluster: problems first, then the state of each member.
The command discovers the members through --endpoints and queries each one. The
exit code is 1 if a member does not respond, or if the endpoints are not one
cluster. "balsa doctor" explains each problem, and fails for any of them.

For an application on the library, pass the URL of its admin handler, as in
--endpoints http://HOST:PORT/balsa. The exit code is then also 1 if there is no
leader, or if a member has stopped or waits for its first start.`,
		Args: cli.ArgCount(0, 0, "status [flags]"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return runStatus(cmd.Context(), a, c)
		},
	}
	client.AddFlags(a, cmd, c)
	client.AddTextFormat(a, cmd, c)
	client.ForApplications(cmd, c, func(ctx context.Context, _ []string) error {
		return runApplicationStatus(ctx, a, c)
	})
	return cmd
}

func runStatus(ctx context.Context, a *cli.App, c *client.Client) error {
	e := examine(ctx, c)
	d, p := diagnosis.Diagnose(e.survey, diagnosis.Options{}), client.NewPrinter(a, c)
	switch {
	case e.hasNoReports() && e.err != nil && (e.wasDenied() || !e.survey.HasResponse()):
		return e.err
	case c.Format == "text":
		printProblems(p, d)
	case c.Format == "table" && len(d.Findings) > 0: // scripts read the table on standard output
		printProblems(&client.Printer{W: a.Stderr}, d)
	}
	if client.TimedOut(e.err) { // its advice is to run this command
		printWithoutLogin(p, d)
		return errors.New(`the member list timed out, as it does with authentication and no leader: run "balsa doctor"`)
	}
	if e.err != nil {
		return e.err
	}
	if err := printStatus(p, e, d); err != nil {
		return err
	}
	runsBalsa := slices.ContainsFunc(e.members, func(m *memberStatus) bool { return m.version != "" })
	if c.Format == "table" && runsBalsa { // scripts may compare that column with etcd's versions
		cli.Linef(a.Stderr, "VERSION is that of the etcd API. Balsa version: %s.",
			strings.Join(d.Cluster.Versions, ", "))
	}
	if len(d.Foreign) > 0 {
		return fmt.Errorf("the endpoints are not one cluster: check %s", strings.Join(d.Foreign, ", "))
	}
	if e.wasDenied() { // it may belong to another cluster
		return errors.New("an endpoint has rejected the login: check --endpoints and --user")
	}
	return checkResponses(c, e.members)
}

// checkResponses returns an error if a member has not responded.
func checkResponses(c *client.Client, all []*memberStatus) error {
	var down []string
	for _, m := range all {
		if m.Error != "" && !m.unstarted {
			route := strings.TrimPrefix(m.Endpoint, escape.Line(m.Name)+" ") // that of a relay starts with the name
			down = append(down, escape.Line(strings.TrimSpace(m.Name+" "+route)))
		}
	}
	// Before the members have published their URLs, one that is down has a row for its endpoint and one for its ID.
	listed := slices.DeleteFunc(slices.Clone(all), func(m *memberStatus) bool { return m.member == nil })
	total := max(cmp.Or(len(listed), len(all)), len(down))
	if len(down) > 0 && c.Format == "text" { // the text output has the details
		return fmt.Errorf("%d of %d members did not respond", len(down), total)
	}
	if len(down) > 0 {
		return fmt.Errorf("%d of %d members did not respond: %s", len(down), total, strings.Join(down, ", "))
	}
	return nil
}

// discoverTimeout bounds a request for the member list. A server responds at once, unless it has just started and is
// waiting for a leader.
const discoverTimeout = 2500 * time.Millisecond

// discover returns the members that the endpoints know, or else the endpoints themselves. The reads are serializable,
// because "balsa status" must work without a quorum.
func (l *locator) discover(ctx context.Context) ([]*memberStatus, error) {
	list, err := anyMemberList(ctx, l.client)
	if err != nil {
		return nil, err
	}
	all := l.locate(ctx, list)
	// No member has published its URLs yet.
	if !slices.ContainsFunc(all, func(m *memberStatus) bool { return !m.unstarted }) {
		for i, address := range l.client.Endpoints {
			if slices.Index(l.client.Endpoints, address) == i {
				all = withEndpoint(all, l.given[i](), list.Cluster)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *memberStatus) int { return strings.Compare(a.Name, b.Name) })
	return all, nil
}

// withEndpoint adds the query of a given endpoint to the members of a cluster. A member that has responded there
// keeps one row.
func withEndpoint(all []*memberStatus, given *memberStatus, cluster uint64) []*memberStatus {
	header := given.Status.GetHeader()
	i := slices.IndexFunc(all, func(m *memberStatus) bool {
		return m.member != nil && header.GetClusterId() == cluster && header.GetMemberId() == m.member.ID
	})
	if i < 0 {
		return append(all, given)
	}
	if all[i].unstarted {
		all[i] = given.as(all[i].member)
	}
	return all
}

// anyMemberList returns the member list of the first endpoint that has one. It queries all endpoints concurrently: dead
// hosts do not respond, and sequential attempts would use up the timeout. The list is empty if no reachable endpoint
// knows the members yet.
func anyMemberList(ctx context.Context, c *client.Client) (starter.Roster, error) {
	lists, responses := make([]starter.Roster, len(c.Endpoints)), make([]bool, len(c.Endpoints))
	errs := callEach(ctx, c, givenTargets(c), func(ctx context.Context, i int, conn *grpc.ClientConn) error {
		ctx, cancel := context.WithTimeout(ctx, discoverTimeout)
		defer cancel()
		r, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{})
		lists[i] = starter.Roster{Cluster: r.GetHeader().GetClusterId(), Members: r.GetMembers()}
		code := status.Code(err)
		responses[i] = err == nil || code == codes.Unavailable || code == codes.FailedPrecondition ||
			etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner)
		return err
	})
	for _, list := range lists {
		if len(list.Members) > 0 {
			return list, nil
		}
	}
	if slices.Contains(responses, true) {
		return starter.Roster{}, nil
	}
	return starter.Roster{}, allUnreachable(errs)
}

// allUnreachable merges the errors of several endpoints into one.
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
	err := m.at.client(c).Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		var header metadata.MD
		r, err := pb.NewMaintenanceClient(conn).Status(ctx, &pb.StatusRequest{}, grpc.Header(&header))
		m.Status, m.CatchingUp, m.Pending = r, header.Get(etcdapi.MetadataCatchingUp),
			strings.Join(header.Get(etcdapi.MetadataPending), "; ")
		m.Level, _ = strconv.Atoi(strings.Join(header.Get(etcdapi.MetadataLevel), "")) // etcd sends neither
		m.LevelInUse, _ = strconv.Atoi(strings.Join(header.Get(etcdapi.MetadataLevelInUse), ""))
		m.warnings = header.Get(etcdapi.MetadataWarnings)
		m.incarnations = header.Get(dial.MetadataIncarnations)
		m.failure = callFailure(err)
		m.version = strings.Join(header.Get(etcdapi.MetadataVersion), "")
		m.BackupAge = strings.Join(header.Get(etcdapi.MetadataBackupAge), "")
		m.BackupError = strings.Join(header.Get(etcdapi.MetadataBackupError), "")
		return err
	})
	if err != nil {
		m.fail(err)
	}
}

// fail records the error of a query.
func (m *memberStatus) fail(err error) {
	m.failure = cmp.Or(m.failure, dialFailure(err))
	m.Status, m.Error, m.Condition = nil, reason(err), diagnosis.KindOf(err)
	m.detail, m.needsLogin = condition.DetailOf(err), client.FailedWith(err, client.ErrLoginWithheld)
}

// hasFoundServer reports whether anything has responded to the query, if only with an error.
func (m *memberStatus) hasFoundServer() bool {
	hasFailedAtServer := m.failure.Responded() || m.failure == diagnosis.BadTLS || m.Condition != ""
	return m.Status != nil || hasFailedAtServer
}

// callFailure classifies the error of a request on an established connection.
func callFailure(err error) diagnosis.Failure {
	switch {
	case err == nil:
		return ""
	case etcdapi.IsError(err, rpctypes.ErrGRPCAuthFailed, rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCUserNotFound,
		rpctypes.ErrGRPCInvalidAuthToken):
		return diagnosis.Denied
	case etcdapi.IsError(err, rpctypes.ErrGRPCNotSupportedForLearner):
		return diagnosis.Learner
	case status.Code(err) == codes.ResourceExhausted:
		return diagnosis.Throttled
	}
	return diagnosis.Connected
}

func dialFailure(err error) diagnosis.Failure {
	if oserr.Is(err, syscall.ECONNREFUSED) {
		return diagnosis.Refused
	}
	if _, ok := errors.AsType[*dial.TLSError](err); ok {
		return diagnosis.BadTLS
	}
	return ""
}

// reason returns why an endpoint failed, without the endpoint's name.
func reason(err error) string {
	var connect *client.ConnectError
	if errors.As(err, &connect) {
		return connect.Err.Error()
	}
	return err.Error()
}

// rows returns the members, followed by the other given endpoints that keep selects.
func (e *examination) rows(keep func(*memberStatus) bool) []*memberStatus {
	all := slices.Clone(e.members)
	for _, m := range e.others {
		if keep(m) {
			all = append(all, m)
		}
	}
	return all
}

func printStatus(p *client.Printer, e *examination, d diagnosis.Diagnosis) error {
	all := e.rows(func(m *memberStatus) bool {
		return slices.Contains(d.Foreign, m.Endpoint) || p.Format == "text" && m.Status == nil
	})
	for _, m := range e.members {
		m.Replica = replicaState(d, cmp.Or(m.member.GetID(), m.Status.GetHeader().GetMemberId()))
	}
	for _, m := range all {
		if m.Name == "" && m.survey != nil { // a member that has not caught up serves no member list
			m.Name = m.survey.Observations[0].Report.Name
		}
	}
	switch p.Format {
	case "json":
		return p.JSON(all)
	case "fields":
		return printEndpointStatus(p, respondingStates(all))
	case "text":
		printStatusText(p, all, d)
		return nil
	}
	var rows [][]string
	for _, m := range all {
		if m.Status == nil {
			id := ""
			if m.unstarted {
				id = fmt.Sprintf("%x", m.member.ID)
			}
			rows = append(rows, []string{m.Endpoint, id, m.Name, "", "", "", m.learnerCell(all, id), "", "", "",
				m.Error})
			continue
		}
		s := m.Status
		rows = append(rows, []string{
			m.Endpoint, m.id(), m.Name, s.Version, client.BytesText(s.DbSize),
			fmt.Sprint(m.isLeader()), m.learnerCell(all, m.id()), fmt.Sprint(s.RaftTerm),
			fmt.Sprint(s.RaftIndex), fmt.Sprint(s.RaftAppliedIndex), strings.Join(s.Errors, ", "),
		})
	}
	header := []string{"endpoint", "id", "name", "version", "db size", "is leader", "is learner", "raft term",
		"raft index", "applied", "errors"}
	p.Rows(withLags(all, (*memberStatus).replicaState, "lag", header, rows))
	if pending := pending(all); pending != "" && p.Format == "table" {
		p.Linef("A membership change is pending: %s", pending)
	}
	if text := backupText(all); text != "" && p.Format == "table" {
		p.Linef("%s", text)
	}
	printTakeover(p, d.Takeover)
	return nil
}

func (m *memberStatus) id() string { return fmt.Sprintf("%x", m.Status.GetHeader().GetMemberId()) }
func (m *memberStatus) isLeader() bool {
	return m.Status.GetLeader() != 0 && m.Status.GetLeader() == m.Status.GetHeader().GetMemberId()
}

// learnerCell returns true, false, "replica" or "catching up".
func (m *memberStatus) learnerCell(all []*memberStatus, id string) string {
	switch {
	case isCatchingUp(all, id):
		return "catching up"
	case m.Replica != nil:
		return "replica"
	}
	return fmt.Sprint(m.Status.GetIsLearner())
}

// isCatchingUp reports whether any member says that a learner will be promoted.
func isCatchingUp(all []*memberStatus, id string) bool {
	return slices.ContainsFunc(all, func(m *memberStatus) bool { return slices.Contains(m.CatchingUp, id) })
}

// pending returns what a membership change waits for. The leader's view wins.
func pending(all []*memberStatus) (waits string) {
	for _, m := range all {
		if m.Pending != "" && (waits == "" || m.isLeader()) {
			waits = m.Pending
		}
	}
	return waits
}
