package server

import (
	"context"
	"testing"

	"github.com/balsa-raft/balsa/server/internal/rpc"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestHashesWait: a call that wants a hash waits for the hash that is being made, and gives up with its client.
func TestHashesWait(t *testing.T) {
	service := &rpc.MaintenanceService{Member: start(t, nil).Member}
	if _, err := service.HashKV(t.Context(), &pb.HashKVRequest{}); err != nil {
		t.Fatal(err)
	}
	service.Hashes <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := service.HashKV(ctx, &pb.HashKVRequest{}); status.Code(err) != codes.Canceled {
		t.Errorf("beside another one: %v", err)
	}
	<-service.Hashes
	if _, err := service.HashKV(t.Context(), &pb.HashKVRequest{}); err != nil {
		t.Errorf("after it: %v", err)
	}
}
