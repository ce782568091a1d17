package rpc

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/etcd/concurrency"
	"github.com/balsa-raft/balsa/internal/network/grpcmem"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/member"
	"github.com/balsa-raft/balsa/server/internal/metrics"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// localCall is a call that was being served here when this member became degraded. Its handler may be blocked on the
// disk, so another goroutine responds.
type localCall interface {
	// takeOver gives a call that would fail the grace period to finish. The member may be only slow.
	takeOver(route *member.Route, grace time.Duration)
}

// ForwardWhileDegraded switches between local service and forwarding, until ctx ends.
func ForwardWhileDegraded(ctx context.Context, m *member.Member, start func(func())) {
	m.FollowHealth(ctx, func(route *member.Route) {
		for _, call := range m.Budget.Meter.Unclaimed() {
			start(func() { call.(localCall).takeOver(route, m.Config.ElectionTimeout/2) })
		}
	})
}

// outlasts reports whether the route is still in use after d.
func outlasts(route *member.Route, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-route.Done():
		return false
	}
}

// streamCall is a streaming call in flight.
type streamCall struct {
	grpc.ServerStream
	interceptor *Interceptor
	method      string
	counted     *metrics.MethodMetrics
	began       time.Time
	audited     atomic.Pointer[context.Context] // nil until the handler has identified the client
	rerouted    chan struct{}                   // asks a watch to end
}

func (c *streamCall) takeOver(route *member.Route, grace time.Duration) {
	select {
	case c.rerouted <- struct{}{}:
	default:
	}
	if outlasts(route, c.interceptor.streamGrace(c.method, grace)) {
		grpcmem.Of(c.Context()).TakeOver(c, func() error { return c.end(c.auditContext(), errRerouted) })
	}
}

func (c *streamCall) auditContext() context.Context {
	audited := c.audited.Load()
	if audited != nil {
		return *audited
	}
	return withIdentity(c, c.interceptor.presumedIdentity(c.Context(), c.counted.Method)).Context()
}

// end reports the call, and returns err.
func (c *streamCall) end(ctx context.Context, err error) error {
	c.interceptor.Ended(&rpcinfo.Call{Ctx: ctx, Method: c.method, Took: time.Since(c.began), Err: err}, c.counted)
	return err
}

func (c *unaryCall) takeOver(route *member.Route, grace time.Duration) {
	if c.repeatable() != nil || outlasts(route, grace) {
		c.Memory.TakeOver(c.stream, func() error { return c.respondInstead(route) })
	}
}

func (c *unaryCall) respondInstead(route *member.Route) error {
	s := c.interceptor
	call := &unaryCall{unaryRequest: c.unaryRequest} // the handler still writes to c
	call.Context, call.Memory, call.Began, call.Term = c.Context, c.Memory, c.Began, c.Term
	call.Identity = s.presumedIdentity(call.Context, call.counted.Method)
	var response any
	request, err := c.repeatable(), rpctypes.ErrGRPCTimeout
	if request != nil {
		response, err = s.forward(call, route, request)
	}
	if c.resumption.Load() != nil && mayLeaveKey(err) { // any other error would promise that the call had no effect
		err = cmp.Or(etcdapi.ContextError(call), rpctypes.ErrGRPCTimeout)
	}
	encoded, err := s.endUnary(call, response, err)
	if err != nil {
		return err
	}
	return call.Memory.Send(call.stream, encoded)
}

// mayLeaveKey reports whether a resumed Lock or Campaign has failed although its key may still exist.
func mayLeaveKey(err error) bool {
	switch status.Convert(err).Message() {
	case ErrLockExpired.Error(), concurrency.ErrNotLeader.Error(), rpctypes.ErrLeaseNotFound.Error():
		return false
	}
	return err != nil
}

// repeatable returns a request that completes the call at the proxy, whatever its handler has done or will do. It
// returns nil if there is none.
func (c *unaryCall) repeatable() any {
	switch {
	case c.interceptor.isProxy:
		return nil
	case c.counted.Method.IsReadOnly(c.request):
		return c.request
	}
	return c.resumption.Load()
}

// resumeWith declares that the handler of a write has only reads left, and that request has the same result.
func resumeWith(ctx context.Context, request proto.Message) {
	grpcmem.Of(ctx).Task().(*unaryCall).resumption.Store(request)
}
