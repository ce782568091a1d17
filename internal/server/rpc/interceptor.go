package rpc

import (
	"cmp"
	"context"
	"sync/atomic"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/tap"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member"
	"github.com/balsa-raft/balsa/internal/server/member/access"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/membership"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/member/reads"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/balsa-raft/balsa/internal/server/metrics/usage"
)

// admit returns an error if this member lacks what the method needs. It runs before each handler.
func (s *Interceptor) admit(ctx context.Context, m *rpcinfo.Method) error {
	switch m.Needs {
	case rpcinfo.NeedsLocalView:
		return s.reads.RequireLeader(ctx)
	case rpcinfo.NeedsQuorum:
		if err := s.reads.RequireLeader(ctx); err != nil {
			return err
		}
		return s.reads.AwaitHistory(ctx)
	case rpcinfo.NeedsLeadership:
		if err := s.reads.RequireLeader(ctx); err != nil {
			return err
		}
		if st := s.node.Status(); st.Leader != st.ID {
			return rpctypes.ErrGRPCNotLeader
		}
	case rpcinfo.NeedsCatchUp:
		return s.reads.AwaitReadable(ctx, true)
	}
	return nil // nothing is required, or the handler checks it
}

func (s *Interceptor) checkLearner(m *rpcinfo.Method, request any) error {
	if !m.ServedByLearner(request) && s.view.IsPlainLearner() {
		return rpctypes.ErrGRPCNotSupportedForLearner
	}
	return nil
}

// Interceptor runs around every handler: admission, authorization, client limits, metrics and the audit log.
type Interceptor struct {
	config     *member.Config
	node       part.Node
	store      part.Store
	peers      part.Peers
	view       *part.View
	metrics    *metrics.Metrics
	budget     *admit.Budget
	clients    *admit.Tracker
	tokens     *authn.Tokens
	passwords  *authn.Passwords
	recentKeys *usage.RecentKeys
	slowLog    *usage.SlowLog
	reads      *reads.Barrier
	routing    *forward.Router
	faults     *member.FaultDetector
	access     *access.Checker
	responses  *admit.Reserver
	membership *membership.Manager
	forwarder  *forward.Forwarder

	status  *statusBuilder
	isProxy bool // it serves the calls that other members forward

	abandonedReads atomic.Int64 // see abandonedReadsMax

	application applicationCalls
}

// NewInterceptor returns the interceptor of a member.
func NewInterceptor(m *member.Member) *Interceptor {
	return &Interceptor{
		config: &m.Config, node: m.Node, store: m.Store, view: m.View, metrics: m.Metrics, budget: m.Budget,
		clients: m.Clients, tokens: m.Tokens, passwords: m.Passwords, recentKeys: m.RecentKeys, slowLog: m.SlowLog,
		reads: m.Reads, routing: m.Routing, faults: m.Faults, access: m.Access, responses: m.Responses,
		membership: m.Membership, forwarder: m.Forwarder, peers: m.Peers, status: newStatusBuilder(m),
	}
}

// unaryCall is a unary call in flight.
type unaryCall struct {
	callctx.Unary
	unaryRequest
	client *admit.Client         // nil until the call is admitted
	hedge  atomic.Pointer[hedge] // the latest; nil if another may start
}

// unaryRequest is constant once the call can be taken over. So no handler may modify its request.
type unaryRequest struct {
	interceptor *Interceptor
	stream      grpc.ServerStream
	method      string
	counted     *metrics.MethodMetrics
	request     any

	forwardedClient *admit.Client // nil unless the read was meant for the proxy from its start
}

// interceptUnary runs around the handler of every unary RPC.
func (s *Interceptor) interceptUnary(
	ctx context.Context, request any, info *grpc.UnaryServerInfo, handle grpc.UnaryHandler,
) (response any, err error) {
	defer listener.ConnOf(ctx).Use().Unuse()
	call := ctx.(*unaryCall)
	call.Began, call.Term = time.Now(), s.view.Term.Load()
	call.method, call.request = info.FullMethod, request
	call.counted = s.metrics.Calls.CallStarted(call.method)
	if err := cmp.Or(call.Rejected, s.checkLearner(call.counted.Method, request)); err != nil {
		return s.endUnary(call, nil, err)
	}
	if err := s.holdHealthRead(call, request); err != nil {
		return s.endUnary(call, nil, err)
	}
	defer func() { admit.EndCall(call.client) }()
	response, err = s.routeUnary(call, handle)
	if !call.Memory.Claim() {
		s.abandonedReads.Add(-1)
		return nil, rpctypes.ErrGRPCCanceled // the client has the proxy's response
	}
	if err != nil && call.method == pb.Maintenance_Status_FullMethodName {
		s.membership.SetPeerAddress(&call.Unary) // a server with a peer certificate, but no login, joins there
	}
	return s.endUnary(call, response, err)
}

// serveUnary serves a call from this member's state.
func (s *Interceptor) serveUnary(call *unaryCall, request any, handle grpc.UnaryHandler) (any, error) {
	m := call.counted.Method
	err := s.admit(call, m)
	authState := s.store.Auth()
	if err == nil {
		call.Identity, err = s.access.Authorize(call.Context, m, request, nil)
	}
	if err == nil && call.client == nil {
		err = s.admitUnary(call)
	}
	if err != nil {
		return nil, err
	}
	response, err := handle(&call.Unary, request)
	if err != nil {
		return response, s.budget.ClientError(err)
	}
	if err := s.access.Reauthorize(call.Context, m, request, authState, nil); err != nil {
		return nil, err
	}
	return response, nil
}

func (s *Interceptor) admitUnary(call *unaryCall) (err error) {
	call.client, err = s.admitCall(call, call.Memory, call.method, call.request)
	return err
}

// endUnary encodes the response, and reports the call.
func (s *Interceptor) endUnary(call *unaryCall, response any, err error) (*grpcmem.Encoded, error) {
	m := call.counted.Method
	ended := &rpcinfo.Call{
		Ctx: &call.Unary, Method: call.method, Request: s.withoutSecrets(call.request, err), Response: response,
	}
	if err == nil && call.Encoded != nil {
		response, ended.ListedKeys = call.Encoded, call.Encoded.Keys
	}
	var encoded *grpcmem.Encoded
	if err == nil {
		encoded, err = s.encodeResponse(&call.Unary, m, call.request, response)
	}
	ended.ResponseBytes, ended.Took, ended.Err = encoded.Len(), time.Since(call.Began), err
	s.Ended(ended, call.counted)
	return encoded, err
}

// interceptStream runs around the handler of every streaming RPC.
func (s *Interceptor) interceptStream(
	srv any, stream grpc.ServerStream, info *grpc.StreamServerInfo, handle grpc.StreamHandler,
) error {
	if s.application.methods[info.FullMethod] {
		return s.application.interceptStream(srv, stream, handle)
	}
	metered := grpcmem.Of(stream.Context())
	if !metered.Enter(stream) {
		return rpctypes.ErrGRPCCanceled
	}
	defer metered.Leave()
	defer listener.ConnOf(stream.Context()).Use().Unuse()
	method, began := info.FullMethod, time.Now()
	stream = &meteredStream{stream, s, metered}
	var user *userStream
	var err error
	counted := s.metrics.Calls.CallStarted(method)
	if counted != nil {
		user = s.newUserStream(s.metrics.Calls.CountStream(stream, counted), counted.Method)
		stream, err = user, s.admitStream(user.Context(), counted.Method)
	}
	if s.isProxy { // the other member audits the stream, and waits for its user
		forward.ReportUser(stream)
	} else {
		stream = s.config.Audit.WrapStream(stream, method)
	}
	if method == pb.KV_RangeStream_FullMethodName && s.forwarder.RouteOf(stream.Context()) != nil {
		handle = func(any, grpc.ServerStream) error { return s.routeRangeStream(srv.(pb.KVServer), stream, user) }
	}
	var client *admit.Client
	if err == nil {
		client, err = s.admitCall(stream.Context(), metered, method, nil)
	}
	if err == nil {
		err = s.budget.ClientError(handle(srv, stream))
	}
	admit.EndCall(client)
	s.Ended(&rpcinfo.Call{Ctx: stream.Context(), Method: method, Took: time.Since(began), Err: err}, counted)
	return err
}

// admitStream is admit for a streaming RPC. One that can use the proxy needs no leader here.
func (s *Interceptor) admitStream(ctx context.Context, m *rpcinfo.Method) error {
	err, route := s.checkLearner(m, nil), s.forwarder.RouteOf(ctx)
	if err != nil || route != nil && m.WhenDegraded != rpcinfo.Local {
		return err
	}
	if route != nil {
		err = s.confirmPermission(ctx, m, route)
	}
	if err != nil {
		return err
	}
	return s.admit(ctx, m)
}

// Ended runs at the end of each call, in the call's goroutine, before the response is sent.
func (s *Interceptor) Ended(c *rpcinfo.Call, counted *metrics.MethodMetrics) {
	s.metrics.Calls.CallEnded(c, counted)
	if c.Err != nil {
		inOutage := !s.view.HasLeader() || s.config.Health.View().WritesStalled
		s.metrics.CallFailed(c, inOutage)
	}
	account := budget.Of(c.Ctx)
	s.recentKeys.Count(c, account.Client(), account.Scanned())
	if account.Scanned() <= fair.FreeKeys {
		s.clients.Slots.NoteOtherCall()
	}
	if s.isProxy {
		forward.ReportToOrigin(c, s.reads.Position())
		s.config.Audit.ForwardedCallEnded(*c)
	} else {
		s.config.Audit.CallEnded(c)
	}
	if s.slowLog.IsSlow(c) {
		s.slowLog.Record(c, s.WaitedFor(c))
	}
}

// tap sees the header of each call before its request is read.
func (s *Interceptor) tap(ctx context.Context, call *tap.Info) (context.Context, error) {
	if s.application.methods[call.FullMethodName] {
		grpcmem.ConnOf(ctx).BeginUnmetered()
		return ctx, nil
	}
	if s.isProxy && !isServedByProxy(ctx, call.FullMethodName) {
		return ctx, errNotForwardable
	}
	client := s.presumedClient(ctx)
	if err := s.budget.Admit(call.FullMethodName, client); err != nil {
		return ctx, err
	}
	metered, err := grpcmem.ConnOf(ctx).Begin(ctx, call, rpcinfo.Classes[call.FullMethodName], client)
	if err != nil {
		return ctx, s.budget.ClientErrorAs(admit.RejectedRequest, err)
	}
	return s.metrics.Calls.Tap(metered, call)
}
