package surveyor

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/diagnosis"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
)

const (
	reportService = "balsa.Report"
	// surveyAge is how long a survey is cached.
	surveyAge = 300 * time.Millisecond
)

// peerReport is a report with what only peers may see.
type peerReport struct {
	*diagnosis.Report
	Digests *diagnosis.KeyDigests `json:"keyDigests"`
}

func forPeers(r *diagnosis.Report) *peerReport { return &peerReport{r, &r.TokenKeys} }

// PeerService returns the service with which other members fetch this one's report.
func PeerService(m *member.Member) *grpc.ServiceDesc {
	own := func(ctx context.Context, _ *empty) (*peerReport, error) { return forPeers(m.Reports.Report(ctx)), nil }
	return &grpc.ServiceDesc{ServiceName: reportService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(reportService, "Own", own),
	}}
}

// surveyor collects the reports of all members. Concurrent callers share one survey.
type surveyor struct {
	config  *member.Config
	node    part.Node
	peers   part.Peers
	reports *reports.Reporter
	timeout time.Duration // for each report, on a LAN

	semaphore chan struct{} // one call queries the members, and the others wait for its result

	// Guarded by semaphore.
	last          diagnosis.Survey
	at            time.Time
	pathsPassedAt time.Time // when no path last dropped large packets
}

func newSurveyor(m *member.Member) *surveyor {
	return &surveyor{
		config: &m.Config, node: m.Node, peers: m.Peers, reports: m.Reports, timeout: diagnosis.ReportTimeout,
		semaphore: make(chan struct{}, 1),
	}
}

// Surveyor returns a function that queries all members, without a cache. It is safe for concurrent use.
func Surveyor(m *member.Member) func(_ context.Context, timeout time.Duration) diagnosis.Survey {
	return func(ctx context.Context, timeout time.Duration) diagnosis.Survey {
		s := newSurveyor(m)
		s.timeout = timeout
		return s.survey(ctx)
	}
}

// get returns a survey whose first observation is of this member. The caller must not change it.
func (s *surveyor) get(ctx context.Context) (diagnosis.Survey, error) {
	select {
	case s.semaphore <- struct{}{}:
		defer func() { <-s.semaphore }()
	case <-ctx.Done():
		return diagnosis.Survey{}, etcdapi.ContextError(ctx)
	}
	if time.Since(s.at) > surveyAge {
		// The caller may disconnect while others wait for the result.
		s.last = s.survey(context.WithoutCancel(ctx))
		s.at = time.Now()
	}
	return s.last, nil
}

func (s *surveyor) survey(ctx context.Context) diagnosis.Survey {
	ids := []balsa.NodeID{balsa.NodeID(s.config.ID)}
	for _, m := range s.node.Status().Members {
		if m.ID != ids[0] {
			ids = append(ids, m.ID)
		}
	}
	all := make([]diagnosis.Observation, len(ids))
	var asked sync.WaitGroup
	var drops []bool
	asked.Go(func() { drops = s.testPaths(ctx, ids[1:]) })
	reporting, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	began := time.Now()
	record := func(i int, o diagnosis.Observation) {
		if o.Report != nil && time.Since(began) > diagnosis.LagMin { // the earlier reports would seem to lag
			o.Report.Settled = 0
		}
		all[i] = o
	}
	for i, id := range ids[1:] {
		asked.Go(func() { record(i+1, s.observe(ctx, id)) })
	}
	record(0, diagnosis.Observation{ID: diagnosis.ID(ids[0]), Report: s.reports.Report(reporting)})
	asked.Wait()
	for i := range drops {
		if drops[i] {
			all[i+1].LargePacketsLostFrom = all[0].ID
		}
	}
	return diagnosis.NewSurvey(all)
}

func (s *surveyor) observe(ctx context.Context, id balsa.NodeID) diagnosis.Observation {
	timeout := s.peers.Timeout(id, s.timeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := s.peers.Conn(id)
	if err == nil {
		sent, r := diagnosis.Now(), &diagnosis.Report{}
		err = grpcjson.Call(ctx, conn, "/"+reportService+"/Own", empty{}, forPeers(r))
		if err == nil {
			return diagnosis.Observe(r, sent, diagnosis.Now())
		}
		err = part.Explain(conn, err)
	}
	o := diagnosis.Observation{ID: diagnosis.ID(id), Error: status.Convert(err).Message()}
	if status.Code(err) == codes.DeadlineExceeded || ctx.Err() != nil {
		o.Error, o.TimedOut = "no response within "+timeout.Round(time.Millisecond).String(), true
	}
	return o
}
