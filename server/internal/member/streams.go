package member

import (
	"context"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/metadata"

	"github.com/balsa-raft/balsa/internal/wakeup"
)

// streams tracks the streaming RPCs, to cancel them when this member stops. Those that require a leader are also
// canceled after a long time without one. Otherwise the client would wait here while other members serve.
type streams struct {
	mu      sync.Mutex
	open    map[*openStream]struct{}
	stopErr error // set once this member has stopped
}

// openStream is a streaming RPC in flight.
type openStream struct {
	wantsLeader bool
	cancel      context.CancelCauseFunc
}

func newStreams() *streams { return &streams{open: map[*openStream]struct{}{}} }

// BeginStream returns the context for a streaming RPC. Its cause is the error that ends the call. The caller calls done
// at the end.
func (s *Member) BeginStream(ctx context.Context) (_ context.Context, done func(), err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	o := &openStream{wantsLeader: wantsLeader(ctx), cancel: cancel}
	s.Streams.mu.Lock()
	defer s.Streams.mu.Unlock()
	if s.Streams.stopErr != nil {
		cancel(s.Streams.stopErr)
		return nil, nil, s.Streams.stopErr
	}
	s.Streams.open[o] = struct{}{}
	return ctx, func() {
		s.Streams.mu.Lock()
		defer s.Streams.mu.Unlock()
		delete(s.Streams.open, o)
		cancel(nil)
	}, nil
}

// End cancels all streaming RPCs and rejects new ones. With leaderless it cancels only those that require a leader, and
// accepts new ones.
func (s *streams) End(cause error, leaderless bool) {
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

func wantsLeader(ctx context.Context) bool {
	wanted := metadata.ValueFromIncomingContext(ctx, rpctypes.MetadataRequireLeaderKey)
	return len(wanted) > 0 && wanted[0] == rpctypes.MetadataHasLeader
}

// leaderlessMax is the number of election timeouts without a leader after which streams that require one are canceled.
// Reopening them at another member costs a client more than waiting for an election.
const leaderlessMax = 3

// cancelWhenLeaderless cancels the streams that require a leader while there is none, and no proxy that has one.
func (s *Member) cancelWhenLeaderless(ctx context.Context) {
	for missing := 0; wakeup.Wait(ctx, s.Config.ElectionTimeout); {
		if missing++; s.View.HasLeader() || s.Routing.Route() != nil {
			missing = 0
		}
		if missing >= leaderlessMax {
			s.Streams.End(rpctypes.ErrGRPCNoLeader, true)
		}
	}
}

// notifyWatches advances the watches whenever the store changes.
func (s *Member) notifyWatches(ctx context.Context) {
	changed := make(chan struct{}, 1)
	s.Store.Notify(changed)
	second := time.NewTimer(wakeup.Until(time.Second))
	defer second.Stop()
	for s.WatchMemory.Sample(); ; {
		s.Watches.Advance()
		select {
		case <-changed:
		case <-second.C:
			second.Reset(wakeup.Until(time.Second))
			s.WatchMemory.Sample()
		case <-ctx.Done():
			return
		}
	}
}

// Len returns the number of streaming RPCs in flight.
func (s *streams) Len() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}
