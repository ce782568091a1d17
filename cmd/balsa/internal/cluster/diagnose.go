package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/cmd/balsa/internal/cli"
	"github.com/balsa-raft/balsa/cmd/balsa/internal/client"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
)

// examination is what "balsa doctor" and "balsa status" collect about a cluster.
type examination struct {
	members []*memberStatus // from the first endpoint that has a member list
	others  []*memberStatus // given endpoints that are not in that list, or are listed under another address
	survey  diagnosis.Survey
	// err is set if no endpoint listed the members. The survey may still show the cause.
	err error
}

// examine queries the given endpoints, and the members that they list. It needs no quorum.
func examine(ctx context.Context, c *client.Client) *examination {
	e := &examination{}
	l := newLocator(ctx, c, fetchWithSurvey)
	e.members, e.err = l.discover(ctx)
	var queries []*memberStatus
	for _, result := range l.given {
		queries = append(queries, e.match(result()))
	}
	for _, m := range e.members {
		queries = append(queries, m)
		if m.brokenURL != nil {
			queries = append(queries, m.brokenURL)
		}
	}
	if slices.ContainsFunc(e.members, func(m *memberStatus) bool { return m.Status != nil && m.survey == nil }) {
		findLagging(ctx, c, e.members) // a status alone does not show it
	}
	e.survey = mergeSurveys(queries, e.members)
	return e
}

// match returns the member that was queried at a given endpoint. Without one, it adds the endpoint to e.others.
func (e *examination) match(given *memberStatus) *memberStatus {
	for _, m := range e.members {
		if m.isGiven && m.Endpoint == given.Endpoint {
			return m
		}
	}
	e.others = append(e.others, given)
	return given
}

// fetchWithSurvey fetches a member's status and, if it has one, its survey.
func fetchWithSurvey(ctx context.Context, c *client.Client, m *memberStatus) {
	fetchStatus(ctx, c, m)
	if m.Status != nil { // "balsa status" prints both as errors
		m.Status.Errors = append(m.Status.Errors, m.warnings...)
	}
	one, method := m.at.client(c), diagnosis.MethodSurvey
	one.Timeout += diagnosis.DistantSurveyTimeout
	// A load balancer could otherwise pair one member's status with the survey of another.
	one.Member = cmp.Or(one.Member, m.Status.GetHeader().GetMemberId())
	if m.Status == nil {
		if !m.failure.Responded() {
			return
		}
		// Without a quorum or an intact store, nobody can log in.
		one.Login, one.Timeout, method = nil, c.Timeout+diagnosis.ReportTimeout, diagnosis.MethodQuorum
	}
	var s diagnosis.Survey
	switch err := callJSON(ctx, one, method, &s); {
	case err == nil && len(s.Observations) > 0 && s.Observations[0].Report != nil:
		m.survey = &s
	case err == errNoMethod && m.failure == diagnosis.Connected && isEtcd(ctx, c, m.at.address):
		m.failure = diagnosis.Etcd
	case client.FailedWith(err, rpctypes.ErrGRPCUserNotFound):
		m.isNoUser = true
	}
}

// isEtcd needs no login, which the last etcd member of a migration cannot grant.
func isEtcd(ctx context.Context, c *client.Client, endpoint string) bool {
	ctx, cancel := context.WithTimeout(ctx, diagnosis.ReportTimeout)
	defer cancel()
	var version struct{ EtcdServer, Balsa string }
	_, body, err := c.Get(ctx, endpoint, "/version", 1<<10)
	return err == nil && json.Unmarshal(body, &version) == nil && version.EtcdServer != "" && version.Balsa == ""
}

// errNoMethod reports that a server lacks a method.
var errNoMethod = errors.New("this member runs etcd or an older release")

// callJSON calls a method of package grpcjson with an empty request.
func callJSON(ctx context.Context, c *client.Client, method string, response any) error {
	lacksMethod := false
	err := c.Call(ctx, true, func(ctx context.Context, conn *grpc.ClientConn) error {
		err := grpcjson.Call(ctx, conn, method, struct{}{}, response)
		lacksMethod = status.Code(err) == codes.Unimplemented
		return err
	})
	if lacksMethod {
		return errNoMethod
	}
	return err
}

// mergeSurveys lists each endpoint's own report first, and then its observations of its peers.
func mergeSurveys(all, members []*memberStatus) diagnosis.Survey {
	merged := diagnosis.Survey{Time: time.Now()}
	var peers []diagnosis.Observation
	for i, m := range all {
		o := diagnosis.Observation{ID: diagnosis.ID(m.member.GetID())}
		switch {
		case m.unstarted || slices.Index(all, m) < i:
			continue
		case m.survey != nil:
			o, peers = m.survey.Observations[0], append(peers, m.survey.Observations[1:]...)
		case m.Status != nil:
			o.Report, o.Lag = partialReport(m, members), m.lag
		case m.at.member != 0: // a relay has failed, and its own survey has the cause
		default:
			o.Error, o.Condition, o.Detail, o.Failure = m.Error, m.Condition, m.detail, m.failure
		}
		if m.isGiven || !m.urlOutOfReach { // otherwise no endpoint leads to the member
			o.Endpoint = m.Endpoint
		}
		o.URLOutOfReach = m.urlOutOfReach
		merged.Observations = append(merged.Observations, o)
	}
	merged.Observations = append(merged.Observations, peers...)
	return merged
}

// partialReport describes a member of etcd, or of an older release, by its status.
func partialReport(m *memberStatus, members []*memberStatus) *diagnosis.Report {
	s := m.Status
	r := &diagnosis.Report{
		ID: diagnosis.ID(s.GetHeader().GetMemberId()), Cluster: diagnosis.ID(s.GetHeader().GetClusterId()),
		Partial: true, Etcd: m.version == "",
		Version: cmp.Or(m.version, "etcd "+s.Version), Leader: diagnosis.ID(s.Leader), Term: s.RaftTerm,
		Commit: s.RaftIndex, Applied: s.RaftAppliedIndex, Pending: m.Pending,
		Store: diagnosis.Store{Revision: s.GetHeader().GetRevision(), Bytes: s.DbSize},
	}
	alarms, others := etcdapi.SplitStatus(s.Errors)
	r.Errors = others
	for _, a := range alarms {
		r.Alarms = append(r.Alarms, diagnosis.Alarm{Member: diagnosis.ID(a.Member), Type: a.Type})
	}
	if !slices.ContainsFunc(members, func(o *memberStatus) bool { return o.member.GetID() == uint64(r.ID) }) {
		return r // the list is another cluster's
	}
	for _, o := range members {
		promoting := slices.Contains(m.CatchingUp, diagnosis.ID(o.member.GetID()).String())
		r.Members = append(r.Members, diagnosis.Member{
			ID: diagnosis.ID(o.member.GetID()), Name: o.Name, ClientURLs: o.member.GetClientURLs(),
			PeerURLs: o.member.GetPeerURLs(), Learner: o.member.GetIsLearner() || promoting, Promoting: promoting,
			Unstarted: o.unstarted,
		})
	}
	return r
}

// hasNoReports reports whether no member has sent a report.
func (e *examination) hasNoReports() bool {
	return !slices.ContainsFunc(e.survey.Observations, func(o diagnosis.Observation) bool { return o.Report != nil })
}

// connectionFlags returns the flags that the commands in findings need. They have no password.
func connectionFlags(fs *pflag.FlagSet, c *client.Client) string {
	var words []string
	if fs.Changed("endpoints") {
		words = append(words, "--endpoints", cli.Quote(strings.Join(c.RawEndpoints, ",")))
	}
	if c.Group != 0 {
		words = append(words, "--group", strconv.FormatUint(c.Group, 10))
	}
	for _, name := range []string{"cacert", "cert", "key", "insecure-transport", "insecure-skip-tls-verify"} {
		if fs.Changed(name) {
			words = append(words, cli.Quote("--"+name+"="+fs.Lookup(name).Value.String()))
		}
	}
	if fs.Changed("user") && c.Login != nil {
		words = append(words, "--user", cli.Quote(c.UserName()))
	}
	return strings.Join(words, " ")
}
