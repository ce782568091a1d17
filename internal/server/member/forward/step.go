package forward

import (
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
)

// Step is a part of a long call that may be repeated, such as a lock's wait or a batch of renewals.
type Step[T any] struct {
	Local   func(context.Context) (T, error)
	AtProxy func(context.Context, Client) (T, error)
	// PrefersLocal delays the proxy by a heartbeat interval. Otherwise the local attempt is delayed.
	PrefersLocal bool
}

type stepResult[T any] struct {
	value T
	err   error
}

// Run makes one local attempt, and one on each route, until the first has a result. The local one may outlive it.
func (s Step[T]) Run(call context.Context, f *Forwarder) (none T, _ error) {
	if rpcinfo.IsForwarded(call) {
		return s.Local(call)
	}
	ctx, finish := context.WithCancel(call)
	defer finish()
	local := make(chan stepResult[T], 1)
	startLocal := sync.OnceFunc(func() {
		go func() {
			value, err := s.Local(ctx)
			if local <- (stepResult[T]{value, err}); err == nil { // an error may be due to the degradation
				finish()
			}
		}()
	})
	for usesProxy := !s.PrefersLocal; ; usesProxy = true {
		route := f.Routing.Current()
		var retry <-chan time.Time
		if route.Proxy != 0 && usesProxy {
			if value, err := s.tryProxy(ctx, f, route, startLocal); IsResult(err) {
				return value, err
			}
		}
		if route.Proxy != 0 {
			retry = time.After(f.HeartbeatInterval)
		}
		startLocal()
		select {
		case r := <-local:
			return r.value, r.err
		case <-retry:
		case <-route.Done():
		case <-call.Done():
			return none, context.Cause(call)
		}
	}
}

func (s Step[T]) tryProxy(ctx context.Context, f *Forwarder, route *Route, startLocal func()) (T, error) {
	if !f.Routing.HasSlowReads() { // otherwise each step would leave a blocked goroutine behind
		defer time.AfterFunc(f.HeartbeatInterval, startLocal).Stop()
	}
	ctx, cancel := route.Bind(ctx)
	defer cancel()
	ctx, done := f.Budget.WithOwnAccount(ctx)
	defer done()
	return s.attempt(ctx, f.NewClient(ctx, route))
}

// attempt does not pass on the error of a wait that the end of the route has cut short, such as one for memory.
func (s Step[T]) attempt(ctx context.Context, proxy Client) (T, error) {
	value, err := s.AtProxy(ctx, proxy)
	if err != nil && ctx.Err() != nil {
		err = ErrInterrupted
	}
	return value, err
}

// DecodeReply returns the proxy's response to a step.
func DecodeReply[M proto.Message](ctx context.Context, f *Forwarder, r *Reply, response M) (M, error) {
	if IsResult(r.Err) {
		r.NoteRelayed(f)
	}
	if r.Err != nil {
		return response, r.Err
	}
	return Decode(ctx, &r.Raw, response)
}
