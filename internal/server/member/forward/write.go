package forward

import (
	"cmp"
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/protocol/proposaltag"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/leases"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// Write is a write that a proxy proposes. It is sent again only if it has certainly had no effect.
type Write struct {
	Client
	method  string
	request any
}

// NewWrite prepares a write.
func NewWrite(proxy Client, method string, request any) *Write {
	if r, ok := request.(*pb.LeaseGrantRequest); ok { // the store's result has neither field
		request = &pb.LeaseGrantRequest{ID: cmp.Or(r.ID, leases.RandomID()), TTL: max(r.TTL, proxy.Leases.TTLMin())}
	}
	return &Write{proxy, method, request}
}

// isOneCommand reports whether a handler proposes one command, and makes its response from the result.
func isOneCommand(request any) bool {
	switch request.(type) {
	case *pb.PutRequest, *pb.DeleteRangeRequest, *pb.TxnRequest, *pb.CompactionRequest, *pb.LeaseGrantRequest,
		*pb.LeaseRevokeRequest:
		return true
	}
	return false
}

// Run returns the response that relay makes of the proxy's reply or, if only this member has the result, that
// handle makes of it. With ErrUnserved, the caller must serve the write here.
func (w *Write) Run(
	ctx context.Context, relay func(*Reply) (any, error), handle func(context.Context, any) (any, error),
) (any, error) {
	for started := time.Now(); ; {
		r, result := w.send(ctx)
		r.KeepRejection(w.Forwarder)
		switch {
		case result != nil && r.Err != nil:
			return w.respondWith(ctx, result, handle)
		case r.Err == ErrInterrupted:
			return nil, etcdapi.UnknownOutcome(ctx)
		case r.Err != ErrUnserved:
			return relay(r)
		case time.Since(started) >= w.Timeout:
			return nil, etcdapi.UnknownOutcome(ctx)
		case !w.awaitRetry(ctx):
			return nil, ErrUnserved
		}
	}
}

// send sends the write once, and returns the reply. The result is nil unless this member has applied it.
func (w *Write) send(ctx context.Context) (*Reply, *kv.Response) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if !isOneCommand(w.request) { // the proxy may freeze, and then has no timeout
		defer context.AfterFunc(w.route, func() { time.AfterFunc(w.Timeout, cancel) })()
		return w.Call(ctx, w.method, w.request), nil
	}
	awaiting, stopAwaiting := context.WithTimeout(ctx, w.Timeout)
	defer stopAwaiting()
	w.Origin.Tag = proposaltag.New()
	replies := make(chan *Reply, 1)
	result := w.Writes.AwaitShared(awaiting, w.Origin.Tag, func() {
		go func() {
			r := w.Call(ctx, w.method, w.request)
			if replies <- r; r.Err != ErrInterrupted {
				stopAwaiting()
			}
		}()
	})
	if result != nil { // a canceled call is a failure in the proxy's metrics and audit log
		defer time.AfterFunc(w.HeartbeatInterval/5, cancel).Stop()
	}
	defer context.AfterFunc(w.route, func() { <-awaiting.Done(); cancel() })()
	return <-replies, result
}

func (w *Write) respondWith(
	ctx context.Context, result *kv.Response, handle func(context.Context, any) (any, error),
) (any, error) {
	shared := &callctx.SharedWrite{Request: w.request, Result: result}
	response, err := handle(&callctx.Unary{Context: ctx, Shared: shared}, w.request)
	if err != nil && result.Err == nil {
		return nil, etcdapi.UnknownOutcome(ctx)
	}
	return response, err
}

// awaitRetry reports whether to try a proxy again. Clients do not retry a write, and at a stalled member it would hang.
func (w *Write) awaitRetry(ctx context.Context) bool {
	if !w.isStalled() {
		return false
	}
	select {
	case <-time.After(w.HeartbeatInterval):
	case <-w.route.Done():
	case <-ctx.Done():
		return false
	}
	w.route = w.Routing.Route()
	return w.route != nil
}
