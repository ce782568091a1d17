package rpc

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/health"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/leases/renewal"
)

// renewer serves one client's keepalive stream.
type renewer struct {
	*LeaseService
	bound atomic.Pointer[boundContext]
}

// boundContext ends with the stream or with a period of the route.
type boundContext struct {
	ctx    context.Context
	period *forward.Route
}

// bind is period.Bind, once for all batches of the stream.
func (s *renewer) bind(stream context.Context, period *forward.Route) context.Context {
	if b := s.bound.Load(); b != nil && b.period == period {
		return b.ctx
	}
	ctx, cancel := period.Bind(stream)
	context.AfterFunc(ctx, cancel) // or the period would keep every stream that has ended
	s.bound.Store(&boundContext{ctx, period})
	return ctx
}

// renew is the renewFunc for clients. A renewal needs the link to the leader, and no disk. Only its authorization needs
// a store that is current and readable.
func (s *renewer) renew(ctx context.Context, ids []int64, wait time.Duration) ([]int64, error) {
	// The goroutine of a step adds a quarter to the CPU time of a renewal. Only a read of the disk needs it.
	if period := s.routing.Current(); period.Proxy == 0 && s.access.IsKnownToRenew(ctx, ids) {
		if ttls, err := s.renewFor(s.bind(ctx, period), ids, wait); err == nil || period.Err() == nil {
			return ttls, err
		}
	}
	needsProxy := s.routing.Route() != nil &&
		(s.config.Health.View().Self.Degraded == health.Link || !s.view.HasLeader() || s.store.Auth().Enabled())
	return forward.Step[[]int64]{
		Local:        func(ctx context.Context) ([]int64, error) { return s.renewLocally(ctx, ids, wait) },
		AtProxy:      func(ctx context.Context, p forward.Client) ([]int64, error) { return renewAt(ctx, p, ids) },
		PrefersLocal: !needsProxy,
	}.Run(ctx, s.forwarder)
}

// renewLocally renews the leases up to the first that the client may not renew.
func (s *renewer) renewLocally(ctx context.Context, ids []int64, wait time.Duration) (ttls []int64, denial error) {
	method, request := rpcinfo.Methods[pb.Lease_LeaseKeepAlive_FullMethodName], &pb.LeaseKeepAliveRequest{}
	for i, id := range ids {
		request.ID = id
		if _, denial = s.access.Authorize(ctx, method, request, authn.IdentityOf(ctx)); denial != nil {
			ids = ids[:i]
			break
		}
	}
	if len(ids) == 0 {
		return nil, denial
	}
	ttls, err := s.renewFor(ctx, ids, wait)
	if err != nil {
		return nil, err
	}
	return ttls, denial
}

// renewAt matches the responses by ID, because the proxy postpones those that the lessor cannot decide.
func renewAt(ctx context.Context, p forward.Client, ids []int64) ([]int64, error) {
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	upstream, err := p.Open(attempt, pb.Lease_LeaseKeepAlive_FullMethodName)
	if err != nil {
		return nil, err
	}
	for _, id := range ids { // a batch fits in the flow control window
		upstream.SendMsg(&pb.LeaseKeepAliveRequest{ID: id}) // RecvMsg returns the errors of both
	}
	upstream.CloseSend()
	ttls := slices.Repeat([]int64{renewal.TTLNotYet}, len(ids))
	for received := range ids {
		r, err := forward.Receive(attempt, upstream, &pb.LeaseKeepAliveResponse{})
		if !forward.IsResult(err) && received > 0 {
			break
		}
		if err != nil {
			return ttls, err
		}
		if received == 0 {
			defer time.AfterFunc(inOrderWait, cancel).Stop()
		}
		for i, id := range ids {
			if id == r.ID {
				ttls[i] = r.TTL
			}
		}
	}
	return ttls, nil
}

// renewFor renews leases for a client. If authentication was enabled after the call started, it authorizes the client
// afterwards. A TTL is renewal.TTLNotYet if the lessor has been unable to decide for as long as wait.
func (s *renewer) renewFor(ctx context.Context, ids []int64, wait time.Duration) ([]int64, error) {
	ttls, err := s.leases.Renew(ctx, ids, wait)
	if err != nil || authn.IdentityOf(ctx) != nil {
		return ttls, err
	}
	for _, id := range ids {
		request := &pb.LeaseKeepAliveRequest{ID: id}
		if err := s.access.Reauthorize(ctx, rpcinfo.Methods[pb.Lease_LeaseKeepAlive_FullMethodName], request, nil,
			nil); err != nil {
			return nil, err
		}
	}
	return ttls, nil
}
