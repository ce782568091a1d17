package alarms

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/dev/testkit/nodetest"
	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

type divergedNode struct{ part.Node }

func (divergedNode) Status() node.Status { return node.Status{Divergence: errors.New("entry 5")} }

func (divergedNode) Read(context.Context, balsa.ReadConsistency) (balsa.Index, error) { return 0, nil }

// alarmRecorder records the requests of alarms.Setter, which then proposes nothing.
type alarmRecorder struct {
	part.Store
	requests []kv.AlarmRequest
}

func (s *alarmRecorder) AlarmIs(r kv.AlarmRequest) bool {
	s.requests = append(s.requests, r)
	return true
}

func TestDivergenceRaisesTheAlarmOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		store := &alarmRecorder{}
		setter := NewSetter(nodetest.Given{Node: divergedNode{}, Store: store}.Base(), nil)
		NewCorruptionChecker(nodetest.Given{Node: divergedNode{}}.Base(), setter, nil).
			watchDivergence(ctx)
		if len(store.requests) != 1 || store.requests[0] != (kv.AlarmRequest{Alarm: kv.Alarm{Type: kv.AlarmCorrupt}}) {
			t.Errorf("requests: %+v", store.requests)
		}
	})
}
