package instance

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/balsa-raft/balsa/internal/server/admit"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// TestSheddingOverGRPC: the client gets the intended error, although its request was never read.
func TestSheddingOverGRPC(t *testing.T) { simulate(t, testSheddingOverGRPC) }

func testSheddingOverGRPC(t *testing.T) {
	s := start(t, nil)
	client := pb.NewKVClient(s.conn)
	synctest.Wait()                                  // for a measurement that is due now
	s.Budget.Shedding.Store(int32(admit.ShedWrites)) // until the next measurement
	_, err := client.Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)})
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "memory is nearly full") {
		t.Error(err)
	}
	if _, err := client.DeleteRange(t.Context(), &pb.DeleteRangeRequest{Key: []byte("a")}); err != nil {
		t.Errorf("a delete, which frees memory: %v", err)
	}
	if _, err := pb.NewMaintenanceClient(s.conn).Status(t.Context(), &pb.StatusRequest{}); err != nil {
		t.Error(err)
	}
}
