package instance

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

// everything returns a request for all keys.
func everything() *pb.RangeRequest {
	return &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Serializable: true}
}

// TestLargeRanges: a response that is encoded in parts equals the store's own response.
func TestLargeRanges(t *testing.T) {
	t.Run("short", func(t *testing.T) { simulate(t, func(t *testing.T) { compareLargeRanges(t, 30) }) })
	t.Run("long", func(t *testing.T) {
		long.Test(t)
		simulate(t, func(t *testing.T) { compareLargeRanges(t, 150) })
	})
}

func compareLargeRanges(t *testing.T, requests int) {
	s := start(t, nil)
	fill(t, s, 6000, 100)
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 { // some keys have newer versions, and a few large values
		key := fmt.Appendf(nil, "/k/%09d", random.IntN(6000))
		put := &kv.PutRequest{Key: key, Value: make([]byte, random.IntN(9000))}
		if random.IntN(20) == 0 {
			put.Value = make([]byte, grpcmem.PartBytes+4<<10) // needs a part of its own
		}
		if _, err := s.Member.Node.Propose(t.Context(), kv.Command{Put: put}); err != nil {
			t.Fatal(err)
		}
	}
	revision, _ := s.Store.Revision()
	service := rpc.NewKVService(s.Member)
	client := pb.NewKVClient(s.conn)
	// proto.Equal uses reflection, and takes many times as long for thousands of keys.
	encode := func(r *pb.RangeResponse) []byte {
		b, err := proto.Marshal(r)
		if err != nil {
			t.Fatal(err)
		}
		return b
	}
	large := 0
	for i := range requests {
		r := everything()
		if random.IntN(2) == 0 {
			r.Key = fmt.Appendf(nil, "/k/%09d", random.IntN(6000))
		}
		if random.IntN(3) == 0 {
			r.Limit = random.Int64N(6500)
		}
		if random.IntN(3) == 0 {
			r.Revision = revision - random.Int64N(200)
		}
		if random.IntN(4) == 0 {
			r.MinModRevision = random.Int64N(revision)
		}
		if random.IntN(4) == 0 {
			r.MaxCreateRevision = random.Int64N(revision)
		}
		r.KeysOnly = random.IntN(4) == 0
		// A call that does not come from gRPC is served from the store at once.
		want, err := service.Range(context.Background(), r)
		if err != nil {
			t.Fatal(err)
		}
		got, err := client.Range(t.Context(), r, grpc.MaxCallRecvMsgSize(math.MaxInt32))
		if err != nil {
			t.Fatalf("%d: %v: %v", i, r, err)
		}
		if !bytes.Equal(encode(got), encode(want)) {
			t.Fatalf("%d: %v: %d keys, more %v, count %d, %v; want %d, %v, %d, %v", i, r, len(got.Kvs), got.More,
				got.Count, got.Header, len(want.Kvs), want.More, want.Count, want.Header)
		}
		if proto.Size(got) > grpcmem.PartBytes {
			large++
		}
	}
	if large < requests*2/15 {
		t.Errorf("only %d responses had several parts", large)
	}
	s.expectNothingHeld(t)
}

// TestResponsesAreRejectedEarly: without memory for a large response, every API that requests it is rejected, and small
// requests continue.
func TestResponsesAreRejectedEarly(t *testing.T) { simulate(t, testResponsesAreRejectedEarly) }

func testResponsesAreRejectedEarly(t *testing.T) {
	s := start(t, nil)
	fill(t, s, 3000, 100)
	client, ctx := pb.NewKVClient(s.conn), t.Context()
	large := map[string]func() error{
		"Range": func() error {
			_, err := client.Range(ctx, everything())
			return err
		},
		"Range in another order": func() error {
			r := everything()
			r.SortTarget, r.SortOrder = pb.RangeRequest_MOD, pb.RangeRequest_DESCEND
			_, err := client.Range(ctx, r)
			return err
		},
		"RangeStream": func() error {
			stream, err := client.RangeStream(ctx, everything())
			for err == nil {
				if _, err = stream.Recv(); err == nil {
					_, err = stream.Recv()
				}
			}
			if err.Error() == "EOF" {
				return nil
			}
			return err
		},
		"Txn that reads": func() error {
			_, err := client.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{
				{Request: &pb.RequestOp_RequestRange{RequestRange: everything()}}}})
			return err
		},
		"Txn that writes": func() error {
			_, err := client.Txn(ctx, &pb.TxnRequest{Success: []*pb.RequestOp{
				{Request: &pb.RequestOp_RequestRange{RequestRange: everything()}},
				{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("a")}}}}})
			return err
		},
		"Put": func() error {
			_, err := client.Put(ctx, &pb.PutRequest{Key: []byte("b"), Value: make([]byte, 1<<20)})
			return err
		},
		"Range over HTTP": func() error {
			r, err := httpClient(t).Post("http://"+s.address()+"/v3/kv/range", "application/json",
				strings.NewReader(`{"key": "AA==", "range_end": "AA==", "serializable": true}`))
			if err != nil {
				return err
			}
			defer r.Body.Close()
			if r.StatusCode == http.StatusTooManyRequests {
				return status.Error(codes.ResourceExhausted, "balsa: too many")
			}
			return nil
		},
	}
	taken := 4 * s.Budget.Capacity() // so that only the reserve for small calls is left, and no margin
	s.Budget.Force(nil, taken)
	for name, call := range large {
		if err := call(); status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "balsa: ") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := client.Put(ctx, &pb.PutRequest{Key: []byte("a"), Value: []byte("1")}); err != nil {
		t.Errorf("a small put: %v", err)
	}
	if got, err := client.Range(ctx, &pb.RangeRequest{Key: []byte("a")}); err != nil || len(got.Kvs) != 1 {
		t.Errorf("a small get: %v", err)
	}
	if got, err := client.Range(ctx, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, Limit: 20}); err != nil ||
		len(got.Kvs) != 20 {
		t.Errorf("a page: %v", err)
	}
	s.Budget.Give(nil, taken)
	for name, call := range large {
		if err := call(); err != nil {
			t.Errorf("%s, with enough memory: %v", name, err)
		}
	}
	s.expectNothingHeld(t)
}

// TestLargeRequests: a large request's memory is released when its call ends, even on a stream, or if it cannot be
// decoded.
func TestLargeRequests(t *testing.T) { simulate(t, testLargeRequests) }

func testLargeRequests(t *testing.T) {
	s := start(t, nil)
	large := make([]byte, 1<<20)
	if _, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: large}); err != nil {
		t.Fatal(err)
	}
	watching, cancel := context.WithCancel(t.Context())
	defer cancel()
	watch, err := pb.NewWatchClient(s.conn).Watch(watching)
	if err != nil {
		t.Fatal(err)
	}
	create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: large}}
	if err := watch.Send(&pb.WatchRequest{RequestUnion: create}); err != nil {
		t.Fatal(err)
	}
	if _, err := watch.Recv(); err != nil {
		t.Fatal(err)
	}
	cancel()
	zeros := &wrapperspb.BytesValue{}
	zeros.ProtoReflect().SetUnknown(large)
	err = s.conn.Invoke(t.Context(), pb.KV_Put_FullMethodName, zeros, &pb.PutResponse{})
	if status.Code(err) != codes.Internal {
		t.Errorf("zeros were decoded: %v", err)
	}
	s.expectNothingHeld(t)
}

// expectNothingHeld waits until gRPC has released the responses that it has sent.
func (s *testServer) expectNothingHeld(t *testing.T) {
	t.Helper()
	for started := time.Now(); s.Budget.Held()|s.Budget.Allocated()|s.Budget.Meter.Streams.Held() != 0; {
		time.Sleep(time.Millisecond)
		if time.Since(started) > testTimeout {
			t.Fatalf("%d bytes are held", s.Budget.Held())
		}
	}
}

// TestUnreadResponses: a client that reads nothing holds its response's memory, and a closed connection frees
// it.
func TestUnreadResponses(t *testing.T) { simulate(t, testUnreadResponses) }

func testUnreadResponses(t *testing.T) {
	s := start(t, nil)
	fill(t, s, 3000, 1000)
	conn := dial(t, s.address())
	// A stream is not read before the application asks for it, and the connection's window is smaller than the
	// response.
	stream, err := conn.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, pb.KV_Range_FullMethodName)
	if err != nil {
		t.Fatal(err)
	}
	if err := stream.SendMsg(everything()); err != nil {
		t.Fatal(err)
	}
	stream.CloseSend()
	for started := time.Now(); s.Budget.Held() < 2<<20; time.Sleep(time.Millisecond) {
		if time.Since(started) > testTimeout {
			t.Fatalf("%d bytes are held for a response of 3 MB", s.Budget.Held())
		}
	}
	conn.Close()
	s.expectNothingHeld(t)
}

// TestRangesAreCounted: each response counts once, however it was read.
func TestRangesAreCounted(t *testing.T) { simulate(t, testRangesAreCounted) }

func testRangesAreCounted(t *testing.T) {
	s := start(t, nil)
	fill(t, s, 3000, 100)
	count := func() int64 { return int64(s.Store.Counts().Ranges) + s.Metrics.PagedRanges.Load() }
	client := pb.NewKVClient(s.conn)
	limited := everything()
	limited.Limit = 2500
	small := &pb.RangeRequest{Key: []byte("/k/"), RangeEnd: []byte("/k0"), Limit: 3}
	for _, r := range []*pb.RangeRequest{everything(), limited, small, {Key: []byte("a")}} {
		before := count()
		if _, err := client.Range(t.Context(), r); err != nil {
			t.Fatal(err)
		}
		if got := count() - before; got != 1 {
			t.Errorf("%v counts %d times", r, got)
		}
	}
}
