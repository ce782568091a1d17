package instance

import (
	"bytes"
	"context"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
	"github.com/balsa-raft/balsa/internal/server/metrics"
	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// setCapacity gives the budget a fixed capacity, independent of the test process's heap.
func (s *testServer) setCapacity(bytes int64) {
	s.Budget.CapacityMax.Store(bytes)
	for s.Budget.Capacity() != bytes { // a measurement may be in progress
		s.Budget.SetCapacity(bytes)
		time.Sleep(time.Millisecond)
	}
}

func (s *testServer) awaitHeld(t *testing.T, want int64) {
	t.Helper()
	for started := time.Now(); s.Budget.Held() < want; time.Sleep(time.Millisecond) {
		if time.Since(started) > testTimeout {
			t.Fatalf("%d bytes are held, want at least %d", s.Budget.Held(), want)
		}
	}
}

func expectMemoryLimit(t *testing.T, what string, err error) {
	t.Helper()
	if status.Code(err) != codes.ResourceExhausted || !strings.Contains(err.Error(), "--memory") {
		t.Errorf("%s: %v", what, err)
	}
}

// TestCancelledCallsHoldNothing: a call that is cancelled between its request and the end of its stream reaches no
// interceptor.
func TestCancelledCallsHoldNothing(t *testing.T) { simulate(t, testCancelledCallsHoldNothing) }

func testCancelledCallsHoldNothing(t *testing.T) {
	s := start(t, nil)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	stream, err := s.conn.NewStream(ctx, &grpc.StreamDesc{ClientStreams: true}, pb.KV_Put_FullMethodName)
	if err != nil {
		t.Fatal(err)
	}
	stream.SendMsg(&pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)})
	s.awaitHeld(t, grpcmem.RequestCopies<<20)
	cancel()
	s.expectNothingHeld(t)
}

// TestRequestsAreChargedByShape: requests that are short on the wire and large in memory are rejected before they are
// decoded, compressed or not, over gRPC and in JSON.
func TestRequestsAreChargedByShape(t *testing.T) { simulate(t, testRequestsAreChargedByShape) }

func testRequestsAreChargedByShape(t *testing.T) {
	s := start(t, nil)
	s.setCapacity(16 << 20)
	wide, deep := &pb.TxnRequest{}, &pb.TxnRequest{}
	for range 100_000 {
		wide.Compare = append(wide.Compare, &pb.Compare{})
	}
	for range 3000 {
		deep = &pb.TxnRequest{Success: []*pb.RequestOp{{Request: &pb.RequestOp_RequestTxn{RequestTxn: deep}}}}
	}
	client := pb.NewKVClient(s.conn)
	for name, txn := range map[string]*pb.TxnRequest{"wide": wide, "deep": deep} {
		_, err := client.Txn(t.Context(), txn)
		expectMemoryLimit(t, name, err)
		_, err = client.Txn(t.Context(), txn, grpc.UseCompressor(gzip.Name))
		expectMemoryLimit(t, name+", compressed", err)
	}
	for name, body := range map[string]string{
		"wide": `{"compare":[` + strings.Repeat("{},", 100_000) + `{}]}`,
		"deep": `{"key":"]]]\"","a":` + strings.Repeat("[", 9000) + strings.Repeat("]", 9000) + `}`,
	} {
		if code, text := post(t, s.address(), "/v3/kv/txn", body); code != http.StatusTooManyRequests ||
			!strings.Contains(text, "--memory") {
			t.Errorf("%s, in JSON: %d %s", name, code, text)
		}
	}
	put := &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20), PrevKv: true}
	for range 2 {
		if _, err := client.Put(t.Context(), put, grpc.UseCompressor(gzip.Name)); err != nil {
			t.Errorf("a request that fits: %v", err)
		}
	}
	s.expectNothingHeld(t)
}

// TestLargeHeaders: headers are charged and bounded, and do not become metric labels.
func TestLargeHeaders(t *testing.T) { simulate(t, testLargeHeaders) }

func testLargeHeaders(t *testing.T) {
	s := start(t, nil)
	get := func(bytes int) error {
		ctx := metadata.AppendToOutgoingContext(t.Context(), "client-api-version", strings.Repeat("v", bytes))
		_, err := pb.NewKVClient(s.conn).Range(ctx, &pb.RangeRequest{Key: []byte("a")})
		return err
	}
	if fits, long := get(100<<10), get(grpcmem.HeaderBytesMax); fits != nil || long == nil {
		t.Errorf("within the bound: %v; beyond it: %v", fits, long)
	}
	s.Metrics.Calls.ClientVersions.Range(func(said, _ any) bool {
		if len(said.(string)) > metrics.ClientVersionBytesMax {
			t.Errorf("a label has %d bytes", len(said.(string)))
		}
		return true
	})
	s.expectNothingHeld(t)
}

// TestWebsocketRequestIsBounded: the size limit applies to a request that spans many messages, but not to a stream of
// many requests.
func TestWebsocketRequestIsBounded(t *testing.T) { simulate(t, testWebsocketRequestIsBounded) }

func testWebsocketRequestIsBounded(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxRequestBytes = 1 << 10 })
	open := func(path string) *websocket.Conn {
		conn, _, err := websocketDialer(t).Dial("ws://"+s.address()+path, nil)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		conn.SetReadDeadline(time.Now().Add(testTimeout))
		return conn
	}
	part := bytes.Repeat([]byte("1234567,"), s.gateway.BodyBytesMax/8/4)
	for _, path := range []string{"/v3/kv/range", "/v3/watch"} {
		conn := open(path)
		conn.WriteMessage(websocket.TextMessage, []byte(`{"unknown":[`))
		for range 4 {
			conn.WriteMessage(websocket.TextMessage, part)
		}
		if _, text, err := conn.ReadMessage(); !bytes.Contains(text, []byte("request is too large")) {
			t.Errorf("%s: %s %v", path, text, err)
		}
	}
	conn := open("/v3/lease/keepalive")
	for range 6 {
		conn.WriteMessage(websocket.TextMessage, fmt.Appendf(nil, `{"ID":1,"unknown":[%s1]}`, part))
		if _, text, err := conn.ReadMessage(); !bytes.Contains(text, []byte(`"result"`)) {
			t.Fatalf("a request of a stream: %s %v", text, err)
		}
	}
	conn.Close()
	s.expectNothingHeld(t)
}

// TestStalledClientsAreEvicted: clients that stop in the middle of a large request, or read no response, hold memory
// only until another call needs it.
func TestStalledClientsAreEvicted(t *testing.T) {
	t.Parallel()
	large := &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)}
	for name, stall := range map[string]func(t *testing.T, s *testServer){
		"a request over gRPC": func(t *testing.T, s *testServer) {
			desc := &grpc.StreamDesc{ClientStreams: true}
			if stream, err := dial(t, s.address()).NewStream(t.Context(), desc, pb.KV_Put_FullMethodName); err == nil {
				stream.SendMsg(large)
			}
		},
		"responses": func(t *testing.T, s *testServer) {
			conn, desc := dialLazy(t, s), &grpc.StreamDesc{ServerStreams: true}
			for range 5 {
				if stream, err := conn.NewStream(t.Context(), desc, pb.KV_Range_FullMethodName); err == nil {
					stream.SendMsg(&pb.RangeRequest{Key: large.Key})
				}
			}
		},
		"a body over HTTP": func(t *testing.T, s *testServer) {
			conn := dialTCP(t, s.address())
			fmt.Fprintf(conn, "POST /v3/kv/put HTTP/1.1\r\nHost: a\r\nContent-Length: 1000000\r\n\r\n%8000s", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				s := start(t, func(c *Config) { c.MaxClientResponseBytes = -1 })
				client := pb.NewKVClient(s.conn)
				if _, err := client.Put(t.Context(), large); err != nil {
					t.Fatal(err)
				}
				s.expectNothingHeld(t)
				s.setCapacity(12 << 20)
				stall(t, s)
				s.awaitHeld(t, 4<<20+1<<19)
				for started := time.Now(); ; s.Budget.EvictStalled() {
					_, err := client.Put(t.Context(), large)
					if err == nil {
						break
					}
					if expectMemoryLimit(t, "a put", err); time.Since(started) > testTimeout {
						t.Fatalf("%d bytes stay held", s.Budget.Held())
					}
					time.Sleep(100 * time.Millisecond)
				}
				s.expectNothingHeld(t)
			})
		})
	}
}

// TestStreamsAreBounded: watch streams cannot take the memory of short calls, of lease renewals or of health checks.
func TestStreamsAreBounded(t *testing.T) { simulate(t, testStreamsAreBounded) }

func testStreamsAreBounded(t *testing.T) {
	s := start(t, nil)
	s.Budget.Meter.Streams.SetCapacity(1 << 20)
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		var w pb.Watch_WatchClient
		if w, err = pb.NewWatchClient(s.conn).Watch(ctx); err == nil {
			w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
				CreateRequest: &pb.WatchCreateRequest{Key: []byte("a")}}})
			_, err = w.Recv()
		}
	}
	expectMemoryLimit(t, "one of many watch streams", err)
	if _, err := pb.NewKVClient(s.conn).Put(ctx, &pb.PutRequest{Key: []byte("b")}); err != nil {
		t.Errorf("a put: %v", err)
	}
	if _, err := grpc_health_v1.NewHealthClient(s.conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{}); err != nil {
		t.Errorf("a health check: %v", err)
	}
	renewals, err := pb.NewLeaseClient(s.conn).LeaseKeepAlive(ctx)
	if err == nil {
		renewals.Send(&pb.LeaseKeepAliveRequest{ID: 1})
		_, err = renewals.Recv()
	}
	if err != nil {
		t.Errorf("a renewal: %v", err)
	}
	cancel()
	s.expectNothingHeld(t)
}

// TestDroppedResponseOverHTTP: a write whose response does not fit is not reported as if it had no effect.
func TestDroppedResponseOverHTTP(t *testing.T) { simulate(t, testDroppedResponseOverHTTP) }

func testDroppedResponseOverHTTP(t *testing.T) {
	s := start(t, nil)
	client := pb.NewKVClient(s.conn)
	if _, err := client.Put(t.Context(), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)}); err != nil {
		t.Fatal(err)
	}
	s.setCapacity(4 << 20) // the response fits, but not in JSON
	code, text := post(t, s.address(), "/v3/kv/put", `{"key":"YQ==","prev_kv":true}`)
	got, err := client.Range(t.Context(), &pb.RangeRequest{Key: []byte("a"), KeysOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	want := map[int64]int{1: http.StatusTooManyRequests, 2: http.StatusServiceUnavailable}[got.Kvs[0].Version]
	if code != want || !strings.Contains(text, "--memory") {
		t.Errorf("the key has version %d, and the client got: %d %.200s", got.Kvs[0].Version, code, text)
	}
	s.expectNothingHeld(t)
}
