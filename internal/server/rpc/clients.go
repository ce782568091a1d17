package rpc

import (
	"context"
	"math"
	"strings"

	"github.com/balsa-raft/balsa/internal/budget/fair"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/authn"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/listener"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// This file finds the client of a call, and applies its limits. Calls over HTTP and forwarded calls pass here too.

// presumedClient returns the ledger to charge until a call is authenticated. By then the request holds its memory, so
// the address alone would let one user take the memory of all others at that address. It never waits.
func (s *Interceptor) presumedClient(ctx context.Context) *fair.Ledger {
	user := ""
	if s.store.Auth().Enabled() {
		user = s.presumedUser(ctx)
	}
	return &s.clients.OfUser(ctx, user).Ledger
}

func (s *Interceptor) presumedUser(ctx context.Context) string {
	if token := authn.TokenOf(ctx); token != "" {
		return s.tokens.KnownUser(token)
	}
	return s.access.CertificateUser(ctx)
}

// admitCall charges a call to its client, or returns why it is rejected. The request is nil for streaming RPCs. The
// caller calls admit.EndCall when the call has ended.
func (s *Interceptor) admitCall(
	ctx context.Context, call *grpcmem.Call, method string, request any,
) (*admit.Client, error) {
	if strings.HasPrefix(method, "/grpc.health.") {
		return nil, s.budget.ClientErrorAs(admit.RejectedRequest, call.Assign(nil))
	}
	if err := listener.ConnOf(ctx).Rejection(); err != nil {
		return nil, err
	}
	c := s.clients.Enter(ctx)
	if err := s.checkClient(ctx, c, method, request); err != nil {
		admit.EndCall(c)
		return nil, err
	}
	if rpcinfo.IsLoad(method) {
		c.Requests.Add(1)
	}
	if err := call.Assign(&c.Ledger); err != nil {
		admit.EndCall(c)
		return nil, s.budget.ClientErrorAs(admit.RejectedRequest, err)
	}
	c.CountUnsent(call)
	return c, nil
}

// checkClient applies the --max-client-* limits.
func (s *Interceptor) checkClient(ctx context.Context, c *admit.Client, method string, request any) error {
	if err := s.clients.CheckCall(c); err != nil || !rpcinfo.LargeReads[method] {
		return err
	}
	return s.checkUnreadBytes(ctx, c, request)
}

// checkUnreadBytes rejects a read from a client that already has too many unread response bytes.
func (s *Interceptor) checkUnreadBytes(ctx context.Context, c *admit.Client, request any) error {
	limit := s.responses.UnreadBytesMax()
	if limit < 0 {
		return nil
	}
	if rpcinfo.OverHTTP(ctx) {
		c = s.clients.ResponseOwner(ctx)
	}
	if c.Held[admit.ResponseBytes].Load()-s.extraUnreadBytes(request) > limit {
		return s.clients.Reject(c.Name, admit.ResponseBytes, limit)
	}
	return nil
}

// extraUnreadBytes is the allowance beyond a client's limit for a small read. One large response can use up the limit,
// and must not block its client's small reads. Single values can be large too, so a client that leaves many unread is
// eventually rejected.
func (s *Interceptor) extraUnreadBytes(request any) int64 {
	r, ok := request.(*pb.RangeRequest)
	switch {
	case !ok:
		return 0
	case r.CountOnly:
		return math.MaxInt64
	case len(r.RangeEnd) == 0:
		return s.budget.Capacity()
	}
	return 0
}
