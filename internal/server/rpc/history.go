package rpc

import (
	"context"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/grpcjson"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
)

const (
	historyService = "balsa.History"
	// historyAge is how long a report is cached.
	historyAge = 2 * time.Second
	// historyTimeout is how long a member may take to send its history.
	historyTimeout = 2 * time.Second
	// historiesMax bounds the cached reports. The oldest is dropped.
	historiesMax = 4
)

// histories serves the merged history of all members.
type histories struct {
	config  *member.Config
	node    part.Node
	peers   part.Peers
	history *timeline.Recorder
	reports *reports.Reporter

	semaphore chan struct{}   // one call queries the members at a time
	cached    []cachedHistory // guarded by semaphore
}

func newHistories(m *member.Member) *histories {
	return &histories{
		config: &m.Config, node: m.Node, peers: m.Peers, history: m.Timeline, reports: m.Reports,
		semaphore: make(chan struct{}, 1),
	}
}

type cachedHistory struct {
	grid   timeline.Grid
	at     time.Time
	report *timeline.Report
}

func clientHistoryService(m *member.Member) *grpc.ServiceDesc {
	h := newHistories(m)
	return &grpc.ServiceDesc{ServiceName: historyService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(historyService, "Get", h.get),
	}}
}

func peerHistoryService(m *member.Member) *grpc.ServiceDesc {
	local := func(_ context.Context, g *timeline.Grid) (*timeline.Local, error) {
		if !g.Valid() {
			return nil, status.Error(codes.InvalidArgument, "balsa: invalid step or number of points")
		}
		l := m.Timeline.Local(*g)
		return &l, nil
	}
	return &grpc.ServiceDesc{ServiceName: historyService, Methods: []grpc.MethodDesc{
		etcdapi.JSONMethod(historyService, "Local", local),
	}}
}

func (h *histories) get(ctx context.Context, r *timeline.Request) (*timeline.Report, error) {
	select {
	case h.semaphore <- struct{}{}:
		defer func() { <-h.semaphore }()
	case <-ctx.Done():
		return nil, etcdapi.ContextError(ctx)
	}
	grid := r.Grid(time.Now())
	h.cached = slices.DeleteFunc(h.cached, func(c cachedHistory) bool { return time.Since(c.at) > historyAge })
	for _, c := range h.cached {
		if c.grid == grid {
			return c.report, nil
		}
	}
	// The caller may disconnect while others wait for the result.
	report := timeline.Merge(h.fetchAll(context.WithoutCancel(ctx), grid), grid, time.Now())
	if len(h.cached) == historiesMax {
		h.cached = slices.Delete(h.cached, 0, 1)
	}
	h.cached = append(h.cached, cachedHistory{grid, time.Now(), report})
	return report, nil
}

// fetchAll queries all members concurrently.
func (h *histories) fetchAll(ctx context.Context, grid timeline.Grid) []timeline.Source {
	members := h.reports.ReportedMembers(h.node.Status())
	sources := make([]timeline.Source, len(members))
	var calls sync.WaitGroup
	for i, m := range members {
		s := &sources[i]
		s.ID, s.Name, s.Voter = uint64(m.ID), m.Name, !m.Learner
		calls.Go(func() { s.Local, s.Error = h.fetch(ctx, balsa.NodeID(m.ID), grid) })
	}
	calls.Wait()
	return sources
}

// fetch returns a member's history, or why it is unavailable.
func (h *histories) fetch(ctx context.Context, id balsa.NodeID, grid timeline.Grid) (l timeline.Local, reason string) {
	if uint64(id) == h.config.ID {
		return h.history.Local(grid), ""
	}
	// A paused member would delay each call by the whole timeout.
	if slices.ContainsFunc(h.node.Connections(), func(c node.Connection) bool { return c.ID == id && c.Down }) {
		return l, "it is unreachable"
	}
	ctx, cancel := context.WithTimeout(ctx, h.peers.Timeout(id, historyTimeout))
	defer cancel()
	conn, err := h.peers.Conn(id)
	if err == nil {
		err = grpcjson.Call(ctx, conn, "/"+historyService+"/Local", grid, &l)
	}
	if err != nil {
		return timeline.Local{}, "it is unreachable"
	}
	return l, ""
}
