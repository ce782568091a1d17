package member

import (
	"context"
	"iter"
	"sync"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/server/internal/history"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// EventSource is a node that reports its events. raftnode.Store has a method of the same name, so raftnode.Node omits
// it: one test double can then be both.
type EventSource interface {
	Events(ctx context.Context) iter.Seq2[balsa.Event, balsa.Status]
}

func newHistory(c Config) *history.Recorder {
	return history.New(history.Config{
		ID: c.ID, Name: c.Name, Version: c.Version, FS: c.Env.Files(), Dir: c.Dir,
		Logger: c.Logger, Totals: c.Metrics.Totals,
	})
}

// RecordHistory feeds History until ctx is done or the node stops. It returns once the history is written, or the write
// has timed out. start runs a goroutine that the caller waits for at shutdown.
func (s *Member) RecordHistory(ctx context.Context, node EventSource, start func(func()), ready <-chan struct{}) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	// The store has the names, but a hung disk can block it, and the events of that time matter most.
	var names sync.Map
	observer := history.NewObserver(s.History, func(id uint64) string {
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
		ticker := time.NewTicker(history.PollInterval)
		defer ticker.Stop()
		for ctx.Err() == nil {
			s.pollHistory(observer, &names)
			select {
			case <-ticker.C:
			case <-ctx.Done():
			}
		}
	})
	s.History.Run(ctx, ready, func() string { return history.StopReason(s.StopReason()) })
}

// pollHistory reports the state for which the node has no events.
func (s *Member) pollHistory(observer *history.Observer, names *sync.Map) {
	s.History.SetSize(s.Store.Size(), s.Quota.Disk.Status().Free)
	published := s.Store.Members()
	names.Clear()
	for _, m := range published {
		names.Store(m.ID, m.Name)
	}
	var alarms []history.Alarm
	for _, a := range AlarmsOf(s.Store, pb.AlarmType_NONE) {
		alarms = append(alarms, history.Alarm{Member: a.MemberID, Type: a.Alarm.String()})
	}
	observer.Poll(s.Node.Status(), alarms)
}
