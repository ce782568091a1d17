package rpc

import (
	"context"
	"errors"
	"io"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
)

// Only the member that has sent the first part of a RangeStream knows its revision. So this member and the proxy race
// for the first part, and the winner serves the rest.

// routeRangeStream serves a RangeStream through the proxy if it would wait here. user authorizes the stream.
func (s *Interceptor) routeRangeStream(kv pb.KVServer, stream grpc.ServerStream, user *userStream) error {
	ctx, r := stream.Context(), &pb.RangeRequest{}
	user.defersAuthorization = true
	if err := stream.RecvMsg(r); err != nil {
		return err
	}
	isDenied := s.access.IsDeniedLocally(ctx, rpcinfo.PerMessage, r)
	if isDenied || s.readWouldWait(ctx, r) && s.routing.ForwardsReads() {
		unreadable, stop := s.untilReadable(ctx, r)
		defer stop()
		if err := s.relayRangeStream(unreadable, stream, r); forward.IsResult(err) {
			return err
		}
		if context.Cause(unreadable) == errReadable { // a second ReadIndex would cost another round trip
			r = proto.CloneOf(r)
			r.Serializable = true
		}
	}
	if err := user.authorize(r); err != nil {
		return err
	}
	return kv.RangeStream(r, &grpc.GenericServerStream[pb.RangeRequest, pb.RangeStreamResponse]{ServerStream: stream})
}

var errReadable = errors.New("this member can serve the range")

// untilReadable returns a child of ctx that ends with errReadable once this member is new enough for a range, and its
// store is the better source.
func (s *Interceptor) untilReadable(ctx context.Context, r *pb.RangeRequest) (_ context.Context, stop func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		revision, _ := s.store.Revision()
		err := s.reads.AwaitReadable(ctx, isSerializable(r, revision))
		if err != nil || s.access.IsDeniedLocally(ctx, rpcinfo.PerMessage, r) {
			return
		}
		for s.routing.HasSlowReads() && s.routing.ForwardsReads() {
			if !wakeup.Sleep(ctx, s.config.HeartbeatInterval/5) {
				return
			}
		}
		cancel(errReadable)
	}()
	return ctx, func() { cancel(nil) }
}

// relayRangeStream tries the proxy of each route in turn, until unreadable ends.
func (s *Interceptor) relayRangeStream(unreadable context.Context, stream grpc.ServerStream, r *pb.RangeRequest) error {
	for route := s.routing.Route(); route != nil && unreadable.Err() == nil; route = s.routing.Route() {
		race, cancel := callctx.EndWith(unreadable, route)
		err := s.relayParts(race, stream, route, r)
		cancel()
		if forward.IsResult(err) || route.Err() == nil {
			return err
		}
	}
	return forward.ErrUnserved
}

// relayParts gives up if race ends before the first part is passed on.
func (s *Interceptor) relayParts(
	race context.Context, stream grpc.ServerStream, route *forward.Route, r *pb.RangeRequest,
) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	winRace := context.AfterFunc(race, cancel)
	defer winRace()
	upstream, err := s.forwarder.NewClient(ctx, route).Open(ctx, pb.KV_RangeStream_FullMethodName)
	if err != nil {
		return err
	}
	upstream.SendMsg(r) // RecvMsg returns the errors of both
	var part grpcmem.Raw
	defer part.Free()
	err = forward.Classify(upstream, upstream.RecvMsg(&part))
	if err == nil {
		s.awaitIdleLink(race)
	}
	if !forward.IsResult(err) || !winRace() {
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

// awaitIdleLink holds back the first part while the link to the proxy is congested. The other parts would probably take
// longer than the rest of a pause.
func (s *Interceptor) awaitIdleLink(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout/2)
	defer cancel()
	for s.config.Health.View().IsProxyCongested && wakeup.Sleep(ctx, s.config.HeartbeatInterval) {
	}
}
