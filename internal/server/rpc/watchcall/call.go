// Package watchcall implements etcd's Watch service, on package watch and on the proxy of a degraded member.
package watchcall

import (
	"context"
	"errors"
	"io"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
	"github.com/balsa-raft/balsa/internal/store/watch"
)

// Service is etcdserverpb.Watch.
type Service struct {
	pb.UnimplementedWatchServer
	config      *member.Config
	store       part.Store
	view        *part.View
	watches     *watch.Hub
	budget      *admit.Budget
	clients     *admit.Tracker
	watchMemory *admit.WatchMemory
	recentKeys  *usage.RecentKeys
	reads       *reads.Barrier
	routing     *forward.Router
	streams     *member.Streams
	access      *access.Checker
	forwarder   *forward.Forwarder
}

// NewService returns the service of a member.
func NewService(m *member.Member) *Service {
	return &Service{
		config: &m.Config, store: m.Store, view: m.View, watches: m.Watches, budget: m.Budget, clients: m.Clients,
		watchMemory: m.WatchMemory, reads: m.Reads, routing: m.Routing, streams: m.Streams, access: m.Access,
		forwarder: m.Forwarder, recentKeys: m.RecentKeys,
	}
}

// call is one Watch call. Its events come from the local store and, while this member is degraded, from a proxy
// too. The table merges both feeds, so a change of route never interrupts the client.
type call struct {
	*Service
	stream pb.Watch_WatchServer
	ctx    context.Context // its cause is the error with which the call ends
	cancel context.CancelCauseFunc
	table  *table
}

// Watch serves one client's watchers. One goroutine receives requests, and this one is the local feed, so a client that
// does not read blocks only itself.
func (s *Service) Watch(stream pb.Watch_WatchServer) error {
	ctx, done, err := s.streams.Begin(stream.Context())
	if err != nil {
		return err
	}
	defer done()
	limits := s.watching(ctx)
	if err := limits.memory.AddWatcher(admit.WatchStreamBytes); err != nil {
		return err
	}
	defer limits.memory.RemoveWatcher(admit.WatchStreamBytes)
	c := &call{Service: s, stream: stream}
	c.ctx, c.cancel = context.WithCancelCause(ctx)
	c.table = newTable(c, limits)
	defer c.table.close()
	if !rpcinfo.IsForwarded(ctx) {
		grpcmem.Of(ctx).AllowTakeover(c)
		defer grpcmem.Of(ctx).Claim()
	}
	if route := s.forwarder.RouteOf(ctx); route != nil {
		c.Hedge(route)
	}
	go c.receive() // it ends with the call, because Recv fails then
	c.cancel(serveLocalFeed(c))
	return c.clientError()
}

// clientError returns the client's error for a call that has ended.
func (c *call) clientError() error {
	if err := context.Cause(c.ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return rpctypes.ErrGRPCWatchCanceled
}

// fail ends the call, even if its handler is blocked on the disk.
func (c *call) fail(err error) {
	if c.cancel(err); c.routing.Route() != nil {
		grpcmem.Of(c.ctx).TakeOver(c.stream, c.clientError)
	}
}

// receive handles one request at a time: only the last one is charged. After a half-close the watchers keep running.
func (c *call) receive() {
	for c.ctx.Err() == nil {
		r, err := c.stream.Recv()
		if errors.Is(err, io.EOF) {
			return
		}
		// The error sends a new client to another member. With watchers, the feed waits instead, or they would end.
		if err == nil && c.forwarder.RouteOf(c.ctx) == nil && c.table.isEmpty() {
			err = c.reads.AwaitCaughtUp(c.ctx)
		}
		if err != nil {
			c.fail(err)
			return
		}
		c.handle(r)
	}
}

// handle ignores requests of unknown kinds, as etcd does.
func (c *call) handle(r *pb.WatchRequest) {
	switch create := r.GetCreateRequest(); {
	case r.GetCancelRequest() != nil:
		c.table.cancel(r.GetCancelRequest().WatchId)
	case r.GetProgressRequest() != nil:
		c.table.askProgress()
	case create == nil:
	case create.StartRevision < 0:
		c.table.reject(rpctypes.ErrCompacted)
	default:
		c.createWatcher(create)
	}
}

func (c *call) createWatcher(r *pb.WatchCreateRequest) {
	switch err := c.access.CheckWatchToken(c.ctx); err {
	case nil:
		usage.Record(c.recentKeys, r.Key, usage.Use{Client: &c.table.limits.client.Ledger})
		c.table.create(r)
	case etcdapi.ErrWatchReauth:
		c.fail(err)
	default:
		c.table.reject(err)
	}
}
