package rpc

import (
	"cmp"
	"context"
	"errors"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/server/audit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/store/auth"
)

// routeUnary serves a call here, unless a proxy does.
func (s *Interceptor) routeUnary(call *unaryCall, handle grpc.UnaryHandler) (any, error) {
	m := call.counted.Method
	if s.isProxy {
		origin, _ := rpcinfo.OriginOf(call)
		call.Shared = &callctx.SharedWrite{Request: call.request, Tag: origin.Tag}
		return s.serveUnary(call, call.request, handle)
	}
	if id := rpcinfo.RequestedMember(call); id != "" && id != etcdapi.HexID(s.config.ID) {
		return s.relayToMember(call, id)
	}
	isRead := m.WhenDegraded == rpcinfo.Forward && m.IsReadOnly(call.request)
	switch route := s.routing.Route(); {
	case route != nil && isRead:
		return s.serveDegradedRead(call, route, handle)
	case route != nil:
		if response, err := s.serveDegraded(call, route, handle); err != forward.ErrUnserved {
			call.WasForwarded = true
			return response, err
		}
	case isRead:
		call.Memory.AllowTakeover(call)
	}
	return s.serveUnary(call, call.request, handle)
}

// serveDegraded returns ErrUnserved if the call is to be served as on a healthy member.
func (s *Interceptor) serveDegraded(call *unaryCall, route *forward.Route, handle grpc.UnaryHandler) (any, error) {
	m := call.counted.Method
	if err := s.admitDegraded(call); err != nil {
		return nil, err
	}
	switch m.WhenDegraded {
	case rpcinfo.Local:
		return nil, cmp.Or(s.confirmPermission(call, m, route), forward.ErrUnserved)
	case rpcinfo.InSteps:
		response, err := handle(&call.Unary, call.request)
		return response, s.budget.ClientError(err)
	}
	write := forward.NewWrite(s.forwarder.NewClient(call, route), call.method, call.request)
	return write.Run(call, func(r *forward.Reply) (any, error) { return s.relay(call, r) }, handle)
}

// admitDegraded applies the client's limits, and leaves the other checks to the member that serves the call.
func (s *Interceptor) admitDegraded(call *unaryCall) error {
	call.Identity = s.presumedIdentity(call.Context, call.counted.Method)
	return s.admitUnary(call)
}

// presumedIdentity authenticates a client against the local state, which may be stale. It returns nil if that fails.
func (s *Interceptor) presumedIdentity(ctx context.Context, m *rpcinfo.Method) *authn.Identity {
	if a := s.store.Auth(); a.Enabled() {
		if who := s.access.IdentifyFor(ctx, a, m); who.Err == nil {
			return who
		}
	}
	return nil
}

// relay makes a result of the proxy that of the client's call.
func (s *Interceptor) relay(call *unaryCall, r *forward.Reply) (any, error) {
	showsState := !showsOnlyRevision(call.request) || s.reads.IsBehindClients()
	//mutant:false read-older-than-a-forwarded-response
	if showsState {
		r.NoteRelayed(s.forwarder)
	}
	if reason := r.Trailer[etcdapi.MetadataReason]; reason != nil {
		grpc.SetTrailer(call, metadata.MD{etcdapi.MetadataReason: reason})
	}
	if r.ReadNote(audit.NoteOf(call)) {
		call.Identity = &authn.Identity{Caller: auth.Caller{User: forward.UserOf(r.Trailer)}}
	}
	if r.Err != nil {
		return nil, r.Err
	}
	s.membership.RelayHeader(call, r.Header)
	response, err := s.completeResponse(call, &r.Raw)
	if err != nil && !call.counted.Method.IsReadOnly(call.request) {
		return nil, s.responses.Dropped(call, err)
	}
	if h, ok := response.(headed); ok && !showsState && h.GetHeader() != nil {
		h.GetHeader().Revision = s.reads.ServedRevision()
	}
	return response, s.budget.ClientError(err)
}

// showsOnlyRevision reports whether a response can have this member's revision instead. Otherwise monitoring and logins
// would keep a stalled member from serving serializable reads.
func showsOnlyRevision(request any) bool {
	switch request.(type) {
	case *pb.StatusRequest, *pb.AuthenticateRequest:
		return true
	}
	return false
}

// completeResponse decodes the responses that this member adds to, or that its audit log describes.
func (s *Interceptor) completeResponse(call *unaryCall, raw *grpcmem.Raw) (any, error) {
	switch call.request.(type) {
	case *pb.StatusRequest:
		ofProxy, err := forward.Decode(call, raw, &pb.StatusResponse{})
		return s.status.fromProxy(call, ofProxy), err
	case *pb.AuthenticateRequest:
		return forward.Decode(call, raw, &pb.AuthenticateResponse{})
	case *pb.MemberAddRequest:
		return forward.Decode(call, raw, &pb.MemberAddResponse{})
	case *pb.TxnRequest:
		if s.config.Audit != nil {
			return forward.Decode(call, raw, &pb.TxnResponse{})
		}
	}
	return raw, nil
}

// confirmPermission rejects a client of an rpcinfo.Local method whom the proxy would reject. This member may not know
// that authentication is on. If the proxy does not respond, the local state decides alone.
func (s *Interceptor) confirmPermission(ctx context.Context, m *rpcinfo.Method, route *forward.Route) error {
	if m.Permission == rpcinfo.Anyone {
		return nil
	}
	ctx, cancel := route.Bind(ctx)
	defer cancel()
	defer time.AfterFunc(s.config.ElectionTimeout, cancel).Stop()
	// In every release, the error of RoleList distinguishes a user without the root role from a name that is no user.
	r := s.forwarder.NewClient(ctx, route).Call(ctx, pb.Auth_RoleList_FullMethodName, &pb.AuthRoleListRequest{})
	r.Raw.Free()
	if m.Permission != rpcinfo.Admin && errors.Is(r.Err, rpctypes.ErrGRPCPermissionDenied) {
		return nil
	}
	for _, denial := range []error{
		rpctypes.ErrGRPCUserEmpty, rpctypes.ErrGRPCUserNotFound, rpctypes.ErrGRPCPermissionDenied,
		rpctypes.ErrGRPCInvalidAuthToken, rpctypes.ErrGRPCAuthOldRevision,
	} {
		if errors.Is(r.Err, denial) {
			return denial
		}
	}
	return nil
}
