package rpc

import (
	"context"
	"fmt"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/usagepb"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reports"
)

// states reports the state of all members. Concurrent callers share one query.
type states struct {
	config  *member.Config
	node    part.Node
	store   part.Store
	peers   part.Peers
	reports *reports.Reporter

	semaphore chan struct{} // one call queries the members, and the others wait for its result

	// Guarded by semaphore.
	last *usagepb.MembersAnswer
	at   time.Time
}

func newStates(m *member.Member) *states {
	return &states{
		config: &m.Config, node: m.Node, store: m.Store, peers: m.Peers, reports: m.Reports,
		semaphore: make(chan struct{}, 1),
	}
}

const (
	// statesAge is how long a result is cached.
	statesAge = 400 * time.Millisecond
	// stateTimeout is how long a member may take to report its state.
	stateTimeout = 800 * time.Millisecond
)

func (s *states) method(service string) grpc.MethodDesc {
	return etcdapi.UnaryMethod(service, "Members", s.all)
}

func (s *states) all(ctx context.Context, _ *usagepb.MembersQuestion) (*usagepb.MembersAnswer, error) {
	select {
	case s.semaphore <- struct{}{}:
		defer func() { <-s.semaphore }()
	case <-ctx.Done():
		return nil, etcdapi.ContextError(ctx)
	}
	if s.last == nil || time.Since(s.at) > statesAge {
		// The caller may disconnect while others wait for the result.
		s.last, s.at = s.fetchAll(context.WithoutCancel(ctx)), time.Now()
	}
	a := s.store.Auth()
	grpc.SetHeader(ctx, metadata.Pairs(etcdapi.MetadataAuthState, fmt.Sprint(a.Enabled(), a.Revision())))
	return s.last, nil
}

// fetchAll queries all members concurrently.
func (s *states) fetchAll(ctx context.Context) *usagepb.MembersAnswer {
	members := s.node.Status().Members
	resp := &usagepb.MembersAnswer{Asked: s.config.ID, Members: make([]*usagepb.MemberState, len(members))}
	var asked sync.WaitGroup
	for i, m := range members {
		asked.Go(func() { resp.Members[i] = s.stateOf(ctx, m) })
	}
	asked.Wait()
	published := s.store.Members()
	for i, m := range resp.Members {
		m.Id, m.Learner = uint64(members[i].ID), part.IsLearner(members[i])
		for _, a := range published {
			if a.ID == m.Id {
				m.Name, m.ClientUrls = a.Name, a.ClientURLs
			}
		}
	}
	for _, a := range alarms.Active(s.store, pb.AlarmType_NONE) {
		resp.Alarms = append(resp.Alarms, &usagepb.Alarm{MemberId: a.MemberID, Type: a.Alarm.String()})
	}
	return resp
}

// stateOf returns a member's state, or why it is unavailable.
func (s *states) stateOf(ctx context.Context, m node.Member) *usagepb.MemberState {
	if uint64(m.ID) == s.config.ID {
		return s.reports.LocalState()
	}
	timeout := s.peers.Timeout(m.ID, stateTimeout)
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	conn, err := s.peers.Conn(m.ID)
	if err == nil {
		state := &usagepb.MemberState{}
		if err = conn.Invoke(ctx, "/balsa.State/Own", &emptypb.Empty{}, state); err == nil {
			return state
		}
		err = part.Explain(conn, err)
	}
	switch {
	case status.Code(err) == codes.DeadlineExceeded:
		return &usagepb.MemberState{Silent: "it has not responded for " + timeout.Round(time.Millisecond).String()}
	case m.Incarnation == 0:
		return &usagepb.MemberState{Silent: "it was added, and has not started yet"}
	}
	return &usagepb.MemberState{Silent: status.Convert(err).Message()}
}
