package member

import (
	"context"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/member/forward"
	"github.com/balsa-raft/balsa/internal/server/member/part"
)

// Streams are canceled when this member stops. Those that require a leader are also canceled after a long time without
// one. Otherwise the client would wait here while other members serve.

// Streams has the streaming RPCs in flight. It is safe for concurrent use.
type Streams struct {
	*part.Base
	Routing *forward.Router

	mu      sync.Mutex
	open    map[*openStream]struct{}
	stopErr error // set once this member has stopped
}

func newStreams(b *part.Base, routing *forward.Router) *Streams {
	return &Streams{Base: b, Routing: routing, open: map[*openStream]struct{}{}}
}

// openStream is a streaming RPC in flight.
type openStream struct {
	wantsLeader bool
	cancel      context.CancelCauseFunc
}

// Begin returns the context for a streaming RPC. Its cause is the error that ends the call. The caller calls done
// at the end.
func (s *Streams) Begin(ctx context.Context) (_ context.Context, done func(), err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	o := &openStream{wantsLeader: callctx.WantsLeader(ctx), cancel: cancel}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.stopErr != nil {
		cancel(s.stopErr)
		return nil, nil, s.stopErr
	}
	s.open[o] = struct{}{}
	return ctx, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.open, o)
		cancel(nil)
	}, nil
}

// End cancels all streaming RPCs and rejects new ones. With leaderless it cancels only those that require a leader, and
// accepts new ones.
func (s *Streams) End(cause error, leaderless bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if !leaderless {
		s.stopErr = cause
	}
	for o := range s.open {
		if o.wantsLeader || !leaderless {
			o.cancel(cause)
		}
	}
}

// leaderlessMax is the number of election timeouts without a leader after which streams that require one are canceled.
// Reopening them at another member costs a client more than waiting for an election.
const leaderlessMax = 3

// Run cancels the streams that require a leader while there is none, and no proxy that has one.
func (s *Streams) Run(ctx context.Context) {
	for missing := 0; wakeup.Wait(ctx, s.ElectionTimeout); {
		if missing++; s.View.HasLeader() || s.Routing.Route() != nil {
			missing = 0
		}
		if missing >= leaderlessMax {
			s.End(rpctypes.ErrGRPCNoLeader, true)
		}
	}
}

// Len returns the number of streaming RPCs in flight.
func (s *Streams) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}
