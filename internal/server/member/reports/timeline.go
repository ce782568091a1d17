package reports

import (
	"context"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/member/alarms"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/server/metrics/timeline"
)

// RecordTimeline feeds the Timeline until ctx is done or the node stops. It returns once the timeline is written, or
// the write has timed out. start runs a goroutine that the caller waits for at shutdown.
func (s *Reporter) RecordTimeline(
	ctx context.Context, node part.EventSource, start func(func()), ready <-chan struct{},
) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// The store has the names, but a hung disk can block it, and the events of that time matter most.
	var names sync.Map
	observer := timeline.NewObserver(s.Timeline, func(id uint64) string {
		name, _ := names.Load(id)
		text, _ := name.(string)
		return text
	}, s.Metrics.Transferred)
	start(func() {
		defer stop()
		for event, status := range node.Events(ctx) {
			observer.Observe(event, status)
		}
	})
	start(func() {
		ticker := time.NewTicker(timeline.PollInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			s.pollHistory(observer, &names)
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	})
	s.Timeline.Run(ctx, ready, func() string { return timeline.StopReason(s.Quota.StopReason()) })
}

// pollHistory reports the state for which the node has no events.
func (s *Reporter) pollHistory(observer *timeline.Observer, names *sync.Map) {
	s.Timeline.SetSize(s.Store.Size(), s.Disk.Status().Free)
	published := s.Store.Members()
	names.Clear()
	for _, m := range published {
		names.Store(m.ID, m.Name)
	}
	var active []timeline.Alarm
	for _, a := range alarms.Active(s.Store, pb.AlarmType_NONE) {
		active = append(active, timeline.Alarm{Member: a.MemberID, Type: a.Alarm.String()})
	}
	observer.Poll(s.Node.Status(), active)
}
