// Package surveyor collects the reports of all members. It serves the cluster diagnosis and the data for bug reports
// (see internal/diagnosis), and decides when this member may stop.
package surveyor

import (
	"context"
	"runtime/pprof"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/shell"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/network/endpoint"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/backups"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics"
)

// empty is the request of every method.
type empty struct{}

// service implements diagnosis.Service.
type service struct {
	config  *member.Config
	node    part.Node
	store   part.Store
	view    *part.View
	metrics *metrics.Metrics
	access  *access.Checker
	backups *backups.Manager

	surveyor *surveyor
}

func newService(m *member.Member) *service {
	return &service{
		config: &m.Config, node: m.Node, store: m.Store, view: m.View, metrics: m.Metrics, access: m.Access,
		backups: m.Backups, surveyor: newSurveyor(m),
	}
}

// Service returns the service for clients.
func Service(m *member.Member) *grpc.ServiceDesc {
	const name = diagnosis.Service
	s := newService(m)
	return &grpc.ServiceDesc{ServiceName: name, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(name, "Diagnose", s.diagnose), etcdapi.JSONMethod(name, "Survey", s.survey),
		etcdapi.JSONMethod(name, "Quorum", s.quorum), etcdapi.JSONMethod(name, "Debug", s.debug),
		etcdapi.JSONMethod(name, "Outage", s.outage),
	}}
}

func (s *service) diagnose(ctx context.Context, _ *empty) (*diagnosis.Diagnosis, error) {
	survey, err := s.survey(ctx, nil)
	if err != nil {
		return nil, err
	}
	var options diagnosis.Options
	if urls := s.config.ClientURLs; len(urls) > 0 {
		options.Flags = connectionFlags(urls[0], s.config.Listeners, s.store.Auth().Enabled())
	}
	d := diagnosis.Diagnose(*survey, options)
	if d.Backup != nil {
		d.Backup.Oldest = s.backups.OldestRestorable(d.Backup)
	}
	return &d, nil
}

// connectionFlags returns the flags of the console's commands. The server cannot know the operator's files.
func connectionFlags(url string, listeners []diagnosis.Listener, hasAuth bool) string {
	flags := "--endpoints " + shell.Quote(url)
	if endpoint.IsSecure(url) {
		flags += " --cacert CA-FILE"
		if slices.ContainsFunc(listeners, func(l diagnosis.Listener) bool { return !l.Peer && l.ClientCert }) {
			flags += " --cert CERT-FILE --key KEY-FILE"
		}
	}
	if hasAuth {
		flags += " --user USER"
	}
	return flags
}

func (s *service) survey(ctx context.Context, _ *empty) (*diagnosis.Survey, error) {
	survey, err := s.surveyor.get(ctx)
	if !s.isAdmin(ctx) {
		survey = survey.WithoutClients()
	}
	return &survey, err
}

// isAdmin is false until this member has caught up: it may not know yet that authentication is on.
func (s *service) isAdmin(ctx context.Context) bool {
	if s.node.CheckCaughtUp() != nil {
		return false
	}
	a, who := s.store.Auth(), authn.IdentityOf(ctx)
	return !a.Enabled() || who != nil && s.access.Permits(a, who, rpcinfo.Admin, nil) == nil
}

func (s *service) quorum(ctx context.Context, _ *empty) (*diagnosis.Survey, error) {
	grantsLogins := s.view.HasLeader() && !s.config.Health.View().WritesStalled && !s.hasCorruptStore()
	if grantsLogins {
		return nil, status.Error(codes.FailedPrecondition, "balsa: this member has a leader: log in for a diagnosis")
	}
	survey, err := s.surveyor.get(ctx)
	return new(survey.QuorumOnly()), err
}

func (s *service) hasCorruptStore() bool {
	_, err := s.config.StoreDisk.Corruption()
	return err != nil
}

// outageResponse is an empty object without a diagnosis.
type outageResponse struct{ *diagnosis.Diagnosis }

// outage succeeds in a healthy cluster too, or a console that waits for a sign-in would fill the audit log with errors.
func (s *service) outage(ctx context.Context, _ *empty) (*outageResponse, error) {
	survey, err := s.quorum(ctx, nil)
	if status.Code(err) == codes.FailedPrecondition {
		return &outageResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	return &outageResponse{new(diagnosis.Diagnose(*survey, diagnosis.Options{}))}, nil
}

func (s *service) debug(context.Context, *empty) (*diagnosis.Debug, error) {
	var stacks strings.Builder
	// debug=1 merges identical stacks, and omits function arguments, which could leak values.
	if err := pprof.Lookup("goroutine").WriteTo(&stacks, 1); err != nil {
		return nil, err
	}
	return &diagnosis.Debug{
		Metrics: s.metrics.Text(), Goroutines: stacks.String(), Log: s.config.RecentLog.String(),
	}, nil
}
