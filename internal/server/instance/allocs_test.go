//go:build !race

package instance

import (
	"context"
	"math"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
)

// emptyKV responds at once.
type emptyKV struct{ pb.UnimplementedKVServer }

func (emptyKV) Range(context.Context, *pb.RangeRequest) (*pb.RangeResponse, error) {
	return &pb.RangeResponse{}, nil
}

// TestAllocations bounds a member's allocations per request, relative to a no-op call. That subtracts the share of the
// client and of grpc-go, which changes with its releases.
//
// The clock must stand still. Otherwise the count rises on a slow machine: the header grpc-timeout changes each
// millisecond, and is then decoded again, and the member's timers fire during the calls.
func TestAllocations(t *testing.T) { simulateAlone(t, testAllocations) }

func testAllocations(t *testing.T) {
	useRealFiles(t) // memfs allocates for each write
	l, err := testConfig(t).Env.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	empty := grpc.NewServer(grpc.StaticStreamWindowSize(1<<16), grpc.StaticConnWindowSize(1<<20))
	pb.RegisterKVServer(empty, emptyKV{})
	go empty.Serve(l)
	defer empty.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Minute)
	defer cancel()
	key := []byte("key")
	put, get := &pb.PutRequest{Key: key, Value: make([]byte, 256)}, &pb.RangeRequest{Key: key}
	txn := &pb.TxnRequest{
		Compare: []*pb.Compare{{Key: key, Target: pb.Compare_MOD, Result: pb.Compare_GREATER}},
		Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestPut{RequestPut: put}}},
		Failure: []*pb.RequestOp{{Request: &pb.RequestOp_RequestRange{RequestRange: get}}},
	}
	// The minimum of several runs excludes the first call's setup, and goroutines left by earlier tests.
	allocations := func(enough float64, call func() (any, error)) float64 {
		fewest := math.Inf(1)
		for i := 0; i < 30 && fewest > enough; i++ {
			fewest = min(fewest, testing.AllocsPerRun(10, func() {
				if _, err := call(); err != nil {
					t.Fatal(err)
				}
				synctest.Wait() // or the call's last frames may share a write with the next call's
			}))
		}
		return fewest
	}
	floorClient := pb.NewKVClient(dial(t, l.Addr().String()))
	floor := allocations(0, func() (any, error) { return floorClient.Range(ctx, get) })
	client := pb.NewKVClient(dial(t, start(t, nil).address()))
	for _, test := range []struct {
		name string
		call func() (any, error)
		most float64
	}{
		{"put", func() (any, error) { return client.Put(ctx, put) }, 42},
		{"get", func() (any, error) { return client.Range(ctx, get) }, 35},
		{"txn", func() (any, error) { return client.Txn(ctx, txn) }, 80},
	} {
		if got := allocations(floor+test.most, test.call) - floor; got > test.most {
			t.Errorf("a %s makes %.0f allocations, want at most %.0f", test.name, got, test.most)
		}
	}
}
