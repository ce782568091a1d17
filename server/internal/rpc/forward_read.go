package rpc

import (
	"context"
	"errors"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/grpcmem"
	"github.com/balsa-raft/balsa/internal/wakeup"
	"github.com/balsa-raft/balsa/server/internal/authn"
	"github.com/balsa-raft/balsa/server/internal/callctx"
	"github.com/balsa-raft/balsa/server/internal/etcdapi"
	"github.com/balsa-raft/balsa/server/internal/forward"
	"github.com/balsa-raft/balsa/server/internal/member/reads"
	"github.com/balsa-raft/balsa/server/internal/member/routing"
	"github.com/balsa-raft/balsa/server/internal/rpcinfo"
)

// A read has no effect, so it can be in flight here and at a proxy. The first result counts.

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

// forwardRead returns ErrUnserved if the read is to be served here. The proxy's result may then still come first.
func (s *Interceptor) forwardRead(call *unaryCall, route *routing.Route) (any, error) {
	needed := call.counted.Method.Permission
	if !s.readWouldWait(call, call.request) && !s.access.IsDeniedLocally(call, needed, call.request) {
		return nil, forward.ErrUnserved
	}
	replies, twin := make(chan *forward.Reply), call.twin(call.Identity)
	go func() {
		r := twin.readAt(route)
		select {
		case replies <- r:
		case <-route.Done():
			twin.takeOver(r)
		}
	}()
	select {
	case r := <-replies:
		if r.KeepRejection(s.forwarder); forward.IsResult(r.Err) {
			return s.relay(call, r)
		}
	case <-route.Done():
		if next := s.routing.Route(); next != nil {
			return s.forwardRead(call, next)
		}
	}
	return nil, forward.ErrUnserved
}

// Hedge implements forward.Hedger.
func (c *unaryCall) Hedge(route *routing.Route) {
	s := c.interceptor
	isOverdue := time.Since(c.Began) >= s.config.ElectionTimeout/2
	if !isOverdue && !s.readWouldWait(c.Context, c.request) || c.hedgedOn.Swap(route) == route {
		return
	}
	go func() { // it ends with the call
		twin := c.twin(s.presumedIdentity(c.Context, c.counted.Method))
		twin.takeOver(twin.readAt(route))
		if wakeup.Sleep(c.Context, s.config.ElectionTimeout) {
			c.hedgedOn.CompareAndSwap(route, nil)
		}
	}()
}

// twin returns a copy of the call for another goroutine. The handler still writes to c.
func (c *unaryCall) twin(who *authn.Identity) *unaryCall {
	return &unaryCall{unaryRequest: c.unaryRequest, Unary: callctx.Unary{
		Context: c.Context, Memory: c.Memory, Began: c.Began, Term: c.Term, Identity: who,
	}}
}

func (c *unaryCall) readAt(route *routing.Route) *forward.Reply {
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
		response, err := c.interceptor.relay(c, r)
		encoded, err := c.interceptor.endUnary(c, response, err)
		if err != nil {
			return err
		}
		return c.Memory.Send(c.stream, encoded)
	})
}

// routeRangeStream serves a RangeStream through the proxy if it would wait here. user authorizes the stream.
func (s *Interceptor) routeRangeStream(kv pb.KVServer, stream grpc.ServerStream, user *userStream) error {
	ctx, r := stream.Context(), &pb.RangeRequest{}
	user.defersAuthorization = true
	if err := stream.RecvMsg(r); err != nil {
		return err
	}
	wouldWait := s.readWouldWait(ctx, r) || s.access.IsDeniedLocally(ctx, rpcinfo.PerMessage, r)
	for route := s.routing.Route(); wouldWait && route != nil; route = s.routing.Route() {
		if err := s.relayParts(stream, route, r); forward.IsResult(err) {
			return err
		}
		wouldWait = route.Err() != nil // the next proxy may do better
	}
	if err := user.authorize(r); err != nil {
		return err
	}
	return kv.RangeStream(r, &grpc.GenericServerStream[pb.RangeRequest, pb.RangeStreamResponse]{ServerStream: stream})
}

// relayParts gives up with the route only before the first part, because no other member knows the revision.
func (s *Interceptor) relayParts(stream grpc.ServerStream, route *routing.Route, r *pb.RangeRequest) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	outliveRoute := context.AfterFunc(route, cancel)
	defer outliveRoute()
	upstream, err := s.forwarder.NewClient(ctx, route).Open(ctx, pb.KV_RangeStream_FullMethodName)
	if err != nil {
		return err
	}
	upstream.SendMsg(r) // RecvMsg returns the errors of both
	var part grpcmem.Raw
	defer part.Free()
	err = forward.Classify(upstream, upstream.RecvMsg(&part))
	if !forward.IsResult(err) || !outliveRoute() {
		return forward.ErrInterrupted
	}
	for s.reads.NoteRelayed(reads.Position{}); err == nil; {
		if err := stream.SendMsg(&part); err != nil {
			return err
		}
		stalled := time.AfterFunc(s.config.Timeout, cancel)
		err = forward.Classify(upstream, upstream.RecvMsg(&part))
		stalled.Stop()
	}
	switch {
	case errors.Is(err, io.EOF):
		return nil
	case !forward.IsResult(err):
		return etcdapi.ReadError(stream.Context(), context.DeadlineExceeded)
	}
	return err
}
