package instance

import (
	"fmt"
	"runtime"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/balsa-raft/balsa/internal/server/member/callctx"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// fill puts n keys with values of the given size below "/k/".
func fill(t testing.TB, s *testServer, n, valueBytes int) {
	t.Helper()
	for i := 0; i < n; {
		txn := &kv.TxnRequest{}
		for ; len(txn.Success) < s.Config.MaxTxnOps && i < n; i++ {
			put := &kv.PutRequest{Key: fmt.Appendf(nil, "/k/%09d", i), Value: make([]byte, valueBytes)}
			txn.Success = append(txn.Success, kv.Op{Put: put})
		}
		if _, err := s.Member.Node.Propose(t.Context(), kv.Command{Txn: txn}); err != nil {
			t.Fatal(err)
		}
	}
}

// BenchmarkLargeRange measures the time, and the heap per byte, to pass a response with 100,000 keys to gRPC.
func BenchmarkLargeRange(b *testing.B) {
	for _, valueBytes := range []int{16, 256} {
		b.Run(fmt.Sprintf("value=%d", valueBytes), func(b *testing.B) {
			s := start(b, nil)
			fill(b, s, 100_000, valueBytes)
			service := rpc.NewKVService(s.Member)
			request := &pb.RangeRequest{Key: []byte("/"), RangeEnd: []byte("0"), Serializable: true}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			responseBytes, calls := 0, 0
			for b.Loop() {
				c := &callctx.Unary{Context: b.Context()}
				if _, err := service.Range(c, request); err != nil {
					b.Fatal(err)
				}
				responseBytes += c.Encoded.KVs.Len()
				calls++
				c.Encoded.Free()
			}
			runtime.ReadMemStats(&after)
			b.ReportMetric(float64(after.TotalAlloc-before.TotalAlloc)/float64(responseBytes), "heap-B/B")
			b.ReportMetric(float64(responseBytes)/float64(calls), "B/answer")
		})
	}
}
