package instance

import (
	"context"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/node"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// These benchmarks measure only this package: the node responds immediately. The Handler benchmarks bypass gRPC, and
// the Call benchmarks include it.

func benchServer(b *testing.B) *testServer {
	s := start(b, nil)
	respond := func(context.Context, kv.Command) (node.Result[kv.Response], error) {
		return node.Result[kv.Response]{Value: kv.Response{Put: &kv.PutResponse{Revision: 7}}}, nil
	}
	s.node.propose.Store(&respond)
	return s
}

func benchPut() *pb.PutRequest {
	return &pb.PutRequest{Key: []byte("/bench/000000000001"), Value: make([]byte, 256)}
}

func BenchmarkPutHandler(b *testing.B) {
	s := benchServer(b)
	service := rpc.NewKVService(s.Member)
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	b.ReportAllocs()
	for b.Loop() {
		if _, err := service.Put(ctx, benchPut()); err != nil {
			b.Fatal(err)
		}
	}
}

func BenchmarkPutCall(b *testing.B) {
	s := benchServer(b)
	client := pb.NewKVClient(s.conn)
	b.SetParallelism(32)
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			if _, err := client.Put(context.Background(), benchPut()); err != nil {
				b.Fatal(err)
			}
		}
	})
}

func BenchmarkRangeCall(b *testing.B) {
	s := benchServer(b)
	client := pb.NewKVClient(s.conn)
	b.SetParallelism(32)
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			if _, err := client.Range(context.Background(),
				&pb.RangeRequest{Key: []byte("/bench/000000000001"), Serializable: true}); err != nil {
				b.Fatal(err)
			}
		}
	})
}

// BenchmarkEnded measures the cost of counting and logging a completed call.
func BenchmarkEnded(b *testing.B) {
	s := benchServer(b)
	request, response := benchPut(), &pb.PutResponse{}
	b.ReportAllocs()
	b.RunParallel(func(p *testing.PB) {
		for p.Next() {
			rpc.NewInterceptor(s.Member).Ended(&rpcinfo.Call{Ctx: context.Background(),
				Method:  "/etcdserverpb.KV/Put",
				Request: request, Response: response, Took: time.Millisecond, Err: nil},
				s.Metrics.Calls.CallStarted("/etcdserverpb.KV/Put"))
		}
	})
}
