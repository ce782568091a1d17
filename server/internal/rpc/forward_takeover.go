package rpc

import (
	"context"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/network/grpcmem"
	"github.com/balsa-raft/balsa/server/internal/member"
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

type localStream struct {
	grpc.ServerStream
	method string
}

func (s localStream) takeOver(route *member.Route, grace time.Duration) {
	if outlasts(route, streamGrace(s.method, grace)) {
		grpcmem.Of(s.Context()).TakeOver(s, func() error { return errRerouted })
	}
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
	encoded, err := s.endUnary(call, response, err)
	if err != nil {
		return err
	}
	return call.Memory.Send(call.stream, encoded)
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
