package server

import (
	"context"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// TestNotServingBeforeTheHandOver: before leadership is transferred, the health service says that clients should go
// elsewhere, because from then on they would wait here.
func TestNotServingBeforeTheHandOver(t *testing.T) { simulate(t, testNotServingBeforeTheHandOver) }

func testNotServingBeforeTheHandOver(t *testing.T) {
	s := start(t, nil)
	during := make(chan grpc_health_v1.HealthCheckResponse_ServingStatus, 1)
	lead := func(balsa.NodeID) error {
		r, err := s.health.Check(context.Background(), &grpc_health_v1.HealthCheckRequest{})
		if err != nil {
			t.Error(err)
		}
		during <- r.GetStatus()
		return nil
	}
	s.node.lead.Store(&lead)
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	select {
	case status := <-during:
		if status != grpc_health_v1.HealthCheckResponse_NOT_SERVING {
			t.Errorf("while it hands over it says %v", status)
		}
	case <-time.After(patience):
		t.Error("the lead was not handed over")
	}
}
