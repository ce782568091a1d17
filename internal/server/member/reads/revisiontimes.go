package reads

import (
	"context"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/base/wakeup"
	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/etcdapi/revtime"
)

const (
	revisionSampleInterval = 100 * time.Millisecond
	// revisionSampleGapMax is the time without a sample after which the member must catch up before it takes the next.
	revisionSampleGapMax = 2 * time.Second
)

// Run fills the revision-to-time index. It cannot use the compactor's samples, which ignore the wall clock.
func (s *Sampler) Run(ctx context.Context, ready <-chan struct{}) {
	select {
	case <-ready:
	case <-ctx.Done():
		return
	}
	for last := time.Now(); ; {
		if s.isCurrent(ctx, time.Since(last)) {
			s.sampleRevision()
			last = time.Now()
		}
		if !wakeup.Wait(ctx, revisionSampleInterval) {
			return
		}
	}
}

// isCurrent keeps a member that was partitioned or suspended from recording that the cluster was idle meanwhile.
func (s *Sampler) isCurrent(ctx context.Context, gap time.Duration) bool {
	if !s.View.HasLeader() || s.Node.CheckCaughtUp() != nil {
		return false
	}
	if gap <= revisionSampleGapMax {
		return true
	}
	ctx, cancel := context.WithTimeout(ctx, revisionSampleGapMax)
	defer cancel()
	_, err := s.Node.Read(ctx, balsa.Linearizable)
	return err == nil
}

func (s *Sampler) sampleRevision() {
	current, _ := s.Store.Revision()
	s.revisionTimes.Add(current, time.Now)
}

// Service serves the revision-to-time index to clients.
func (s *Sampler) Service() *grpc.ServiceDesc {
	times := func(ctx context.Context, _ *emptypb.Empty) (*wrapperspb.BytesValue, error) {
		if err := s.Reads.AwaitReadable(ctx, false); err != nil {
			return nil, err
		}
		s.sampleRevision()
		return wrapperspb.Bytes(s.revisionTimes.Encode()), nil
	}
	return &grpc.ServiceDesc{ServiceName: revtime.Service, Methods: []grpc.MethodDesc{
		etcdapi.UnaryMethod(revtime.Service, revtime.Method, times),
	}}
}
