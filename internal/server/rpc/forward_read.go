package rpc

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
)

// A read has no effect, so it can be in flight here and at a proxy. The first result counts.

// abandonedReadsMax bounds the handlers that are still blocked although the proxy has responded for them. At the bound,
// new reads start only at the proxy. Otherwise a stalled store would collect handlers until no memory is left.
const abandonedReadsMax = 16

// readWouldWait reports whether a degraded member is unlikely to serve a read at once.
func (s *Interceptor) readWouldWait(ctx context.Context, request any) bool {
	revision, _ := s.store.Revision()
	if !isSerializable(request, revision) || s.routing.HasSlowReads() {
		return true
	}
	return s.reads.IsBehindClients() || s.node.CheckCaughtUp() != nil || s.reads.RequireLeader(ctx) != nil
}

// isSerializable reports whether the store at a revision is all that a read needs.
func isSerializable(request any, revision int64) bool {
	switch r := request.(type) {
	case *pb.RangeRequest:
		return r.Serializable && r.Revision <= revision
	case *pb.TxnRequest:
		return serializable(r)
	case *pb.MemberListRequest:
		return !r.Linearizable
	}
	return false
}

// serveDegradedRead serves a read here while the proxy serves it too. If the proxy is first, it takes the call over.
func (s *Interceptor) serveDegradedRead(call *unaryCall, route *forward.Route, handle grpc.UnaryHandler) (any, error) {
	if err := s.admitDegraded(call); err != nil {
		return nil, err
	}
	isDenied := s.access.IsDeniedLocally(call, call.counted.Method.Permission, call.request)
	if !isDenied && !s.readWouldWait(call, call.request) {
		call.Memory.AllowTakeover(call)
		return s.serveUnary(call, call.request, handle)
	}
	call.forwardedClient = call.client
	call.Memory.AllowTakeover(call)
	call.Hedge(route)
	if s.asksProxyFirst(call) {
		call.awaitProxy(nil)
	}
	s.awaitFewAbandoned(call)
	if err := call.Err(); err != nil {
		return nil, etcdapi.ReadError(call, err)
	}
	return s.serveBesideProxy(call, handle)
}

// serveBesideProxy fails only if the proxy has no result either. A local error may be due to the degradation, or to
// stale permissions.
func (s *Interceptor) serveBesideProxy(call *unaryCall, handle grpc.UnaryHandler) (any, error) {
	for {
		response, err := s.serveUnary(call, call.request, handle)
		if err == nil {
			return response, nil
		}
		var retry <-chan time.Time
		if code := status.Code(err); code == codes.Unavailable || code == codes.FailedPrecondition {
			retry = time.After(s.config.HeartbeatInterval) // this member may catch up before the proxy responds
		}
		if hasEnded := call.awaitProxy(retry); hasEnded {
			return nil, err
		}
	}
}

// asksProxyFirst is true for a backup, which must not be taken twice, and for the status of a member that may have
// missed an alarm.
func (s *Interceptor) asksProxyFirst(call *unaryCall) bool {
	isStatus := call.method == pb.Maintenance_Status_FullMethodName
	return call.method == rpcinfo.BackupMethod || isStatus && !s.config.Health.View().Self.HasRecovered
}

func (s *Interceptor) awaitFewAbandoned(call *unaryCall) {
	for s.abandonedReads.Load() >= abandonedReadsMax {
		if hasEnded := call.awaitProxy(time.After(s.config.HeartbeatInterval / 5)); hasEnded {
			return
		}
	}
}

// awaitProxy waits until the call has ended, or no proxy has a result for it. It reports false if the timeout, which
// may be nil, is earlier.
func (c *unaryCall) awaitProxy(timeout <-chan time.Time) bool {
	for {
		route := c.interceptor.routing.Route()
		if route == nil || c.Err() != nil {
			return true
		}
		select {
		case <-c.hedgeOn(route).ended:
			return true
		case <-timeout:
			return false
		case <-route.Done():
		case <-c.Done():
		}
	}
}

// hedge is an attempt to get the result of a read from a proxy.
type hedge struct {
	route *forward.Route
	ended chan struct{}
}

// Hedge implements forward.Hedger.
func (c *unaryCall) Hedge(route *forward.Route) {
	s := c.interceptor
	isOverdue := time.Since(c.Began) >= s.config.ElectionTimeout/2
	if (isOverdue || s.readWouldWait(c.Context, c.request)) && s.routing.ForwardsReads() {
		c.hedgeOn(route)
	}
}

// hedgeOn returns the call's hedge on a route, and starts one if there is none.
func (c *unaryCall) hedgeOn(route *forward.Route) *hedge {
	for {
		latest := c.hedge.Load()
		if latest != nil && latest.route == route {
			return latest
		}
		if h := (&hedge{route, make(chan struct{})}); c.hedge.CompareAndSwap(latest, h) {
			go c.runHedge(h) // it ends with the call
			return h
		}
	}
}

func (c *unaryCall) runHedge(h *hedge) {
	s := c.interceptor
	twin := c.twin(s.presumedIdentity(c.Context, c.counted.Method))
	twin.takeOver(twin.readAt(h.route))
	close(h.ended)
	if wakeup.Sleep(c.Context, s.config.ElectionTimeout) {
		c.hedge.CompareAndSwap(h, nil)
	}
}

// twin returns a copy of the call for another goroutine. The handler still writes to c.
func (c *unaryCall) twin(who *authn.Identity) *unaryCall {
	return &unaryCall{unaryRequest: c.unaryRequest, client: c.forwardedClient, Unary: callctx.Unary{
		Context: c.Context, Memory: c.Memory, Began: c.Began, Term: c.Term, Identity: who,
		WasForwarded: c.forwardedClient != nil,
	}}
}

func (c *unaryCall) readAt(route *forward.Route) *forward.Reply {
	s := c.interceptor
	proxy := s.forwarder.NewClient(c, route)
	if login, ok := c.request.(*pb.AuthenticateRequest); ok { // or the proxy would hash the passwords of all clients
		user, _ := s.store.Auth().User(login.Name)
		if s.passwords.IsKnown(login.Name, user.Hash, login.Password) {
			proxy.Origin.PasswordHash = user.Hash
		}
	}
	return proxy.Call(c, c.method, c.request)
}

// takeOver responds with the proxy's result, unless the handler has finished first.
func (c *unaryCall) takeOver(r *forward.Reply) {
	defer r.Raw.Free()
	if !forward.IsResult(r.Err) || r.Trailer == nil { // the handler's response may fit where a second one did not
		return
	}
	c.Memory.TakeOver(c.stream, func() error {
		c.interceptor.abandonedReads.Add(1) // until the handler returns
		response, err := c.interceptor.relay(c, r)
		encoded, err := c.interceptor.endUnary(c, response, err)
		if err != nil {
			return err
		}
		return c.Memory.Send(c.stream, encoded)
	})
}
