package instance

import (
	"context"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/balsa-raft/balsa/internal/server/rpc"
)

// TestHashesWait: a hash call waits for the hash in progress, and gives up when its client cancels.
func TestHashesWait(t *testing.T) { simulate(t, testHashesWait) }

func testHashesWait(t *testing.T) {
	s := start(t, nil)
	service := rpc.NewMaintenanceService(s.Member, s.start)
	if _, err := service.HashKV(t.Context(), &pb.HashKVRequest{}); err != nil {
		t.Fatal(err)
	}
	s.Hashes <- struct{}{}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := service.HashKV(ctx, &pb.HashKVRequest{}); status.Code(err) != codes.Canceled {
		t.Errorf("beside another one: %v", err)
	}
	<-s.Hashes
	if _, err := service.HashKV(t.Context(), &pb.HashKVRequest{}); err != nil {
		t.Errorf("after it: %v", err)
	}
}

// TestHashOutlastsCompaction: as in etcd, a revision's hash is the same before and after the compaction at it.
func TestHashOutlastsCompaction(t *testing.T) { simulate(t, testHashOutlastsCompaction) }

func testHashOutlastsCompaction(t *testing.T) {
	s := start(t, nil)
	c, maintenance := caller{t, s.conn}, pb.NewMaintenanceClient(s.conn)
	hash := func(revision int64) uint32 { // 0 if it fails
		got, _ := maintenance.HashKV(t.Context(), &pb.HashKVRequest{Revision: revision})
		return got.GetHash()
	}
	for range 5 {
		c.call("Put", `key: "k" value: "v"`)
	}
	two, three, latest := hash(2), hash(3), hash(0)
	for _, compaction := range []string{"revision: 3", "revision: 4"} {
		c.call("Compact", compaction)
		if got := hash(3); got != three || three == 0 {
			t.Errorf("compacted at %s: hash %d, before %d", compaction, got, three)
		}
	}
	if got := hash(2); got != 0 || two == 0 {
		t.Errorf("a compacted revision without a compaction at it: hash %d, before %d", got, two)
	}
	c.call("Compact", "revision: 6")
	if got := hash(6); got == latest {
		t.Error("the hash of the latest revision was cached, although other members may not have it")
	}
}
