package instance

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/long"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/encoding/gzip"
	"google.golang.org/grpc/status"
)

// watchOverWebsocket watches the key "b". The function that it returns checks that the watch still has events.
func watchOverWebsocket(t *testing.T, s *testServer) (expectAlive func()) {
	conn, _, err := websocketDialer(t).Dial("ws://"+s.address()+"/v3/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	expect := func(want string) {
		conn.SetReadDeadline(time.Now().Add(testTimeout))
		if _, text, err := conn.ReadMessage(); !strings.Contains(string(text), want) {
			t.Fatalf("the watch of another client: %s %v", text, err)
		}
	}
	conn.WriteMessage(websocket.TextMessage, []byte(`{"create_request":{"key":"Yg=="}}`))
	expect(`"created"`)
	return func() {
		if _, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("b")}); err != nil {
			t.Fatal(err)
		}
		expect(`"events"`)
	}
}

// evictUntil reports a shortage and evicts stalled clients, until the condition holds.
func (s *testServer) evictUntil(t *testing.T, what string, condition func() bool) {
	t.Helper()
	eventually(t, what, func() bool {
		s.Budget.Force(nil, 1)
		s.Budget.Take(nil, 1, 1)
		s.Budget.Give(nil, 1)
		s.Budget.EvictStalled()
		return condition()
	})
}

// stalledWriter is a ResponseWriter whose client reads nothing.
type stalledWriter struct {
	expired context.Context
	expire  context.CancelFunc
}

func (stalledWriter) Header() http.Header                { return http.Header{} }
func (stalledWriter) WriteHeader(int)                    {}
func (stalledWriter) Write(b []byte) (int, error)        { return len(b), nil }
func (w stalledWriter) FlushError() error                { <-w.expired.Done(); return io.ErrClosedPipe }
func (w stalledWriter) SetWriteDeadline(time.Time) error { w.expire(); return nil }

// TestStalledHTTPClientIsEvictedAlone: all calls over HTTP share the gateway's connection to the gRPC server.
func TestStalledHTTPClientIsEvictedAlone(t *testing.T) {
	simulate(t, testStalledHTTPClientIsEvictedAlone)
}

func testStalledHTTPClientIsEvictedAlone(t *testing.T) {
	s := start(t, nil)
	expectAlive := watchOverWebsocket(t, s)
	if _, err := pb.NewKVClient(s.conn).Put(t.Context(),
		&pb.PutRequest{Key: []byte("a"), Value: make([]byte, 1<<20)}); err != nil {
		t.Fatal(err)
	}
	var w stalledWriter
	w.expired, w.expire = context.WithCancel(t.Context())
	r, _ := http.NewRequest("POST", "/v3/watch",
		strings.NewReader(`{"create_request":{"key":"YQ==","start_revision":1}}`))
	go s.Calls().ServeHTTP(w, r)
	eventually(t, "the event to be queued", func() bool { return s.Budget.Allocated() >= 1<<20 })
	s.evictUntil(t, "the event to be released", func() bool { return s.Budget.Allocated() == 0 })
	expectAlive()
	if w.expired.Err() == nil {
		t.Error("the stalled client was not evicted")
	}
}

// TestLargeHTTPHeaderFailsAlone: the gateway's connection stays open when a header block finds no memory.
func TestLargeHTTPHeaderFailsAlone(t *testing.T) { simulate(t, testLargeHTTPHeaderFailsAlone) }

func testLargeHTTPHeaderFailsAlone(t *testing.T) {
	s := start(t, nil)
	expectAlive := watchOverWebsocket(t, s)
	s.setCapacity(400 << 10)
	r, _ := http.NewRequest("POST", "http://"+s.address()+"/v3/kv/range", strings.NewReader(`{"key":"YQ=="}`))
	r.Header.Set("Grpc-Metadata-Large", strings.Repeat("~", 20<<10))
	r.Close = true
	response, err := httpClient(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	response.Body.Close()
	expectAlive()
}

// TestSecondRequestIsNotDecoded: for a method with a single request, grpc-go checks for a second one, bypassing
// Receive.
func TestSecondRequestIsNotDecoded(t *testing.T) { simulate(t, testSecondRequestIsNotDecoded) }

func testSecondRequestIsNotDecoded(t *testing.T) {
	s := start(t, nil)
	stream, err := s.conn.NewStream(t.Context(), &grpc.StreamDesc{ClientStreams: true}, pb.KV_Put_FullMethodName,
		grpc.UseCompressor(gzip.Name))
	if err != nil {
		t.Fatal(err)
	}
	stream.SendMsg(&pb.PutRequest{Key: []byte("a")})
	stream.SendMsg(&pb.PutRequest{Key: []byte("a"), Value: make([]byte, 4<<20)})
	stream.CloseSend()
	// Only by inflating it can grpc-go find that it is too large.
	if err := stream.RecvMsg(&pb.PutResponse{}); status.Code(err) != codes.Internal {
		t.Error(err)
	}
	s.expectNothingHeld(t)
}

// TestGrowingConnectionEvictsItself: net/http serves "OPTIONS *" without a handler, so these headers add up.
func TestGrowingConnectionEvictsItself(t *testing.T) {
	simulate(t, testGrowingConnectionEvictsItself)
}

func testGrowingConnectionEvictsItself(t *testing.T) {
	s := start(t, nil)
	s.Conns.SetBytesMax(listener.ConnBytesMin)
	expectAlive := watchOverWebsocket(t, s)
	conn := dialTCP(t, s.address())
	conn.SetDeadline(time.Now().Add(testTimeout))
	for range 10 {
		fmt.Fprintf(conn, "OPTIONS * HTTP/1.1\r\nHost: a\r\n%s\r\n", strings.Repeat("a:\r\n", 5000))
		conn.Read(make([]byte, 1000))
	}
	expectAlive()
}

// dialHTTP2 opens a connection that net/http serves, and sends the initial window of its streams.
func dialHTTP2(t *testing.T, window uint32) (*testServer, net.Conn) {
	s, client := startTLS(t)
	conn := tls.Client(dialTCP(t, s.address()), offeringBoth(client.Dial("127.0.0.1")))
	io.WriteString(conn, listener.Preface)
	conn.Write(http2Frame(4, 0, 0, "\x00\x04"+string(binary.BigEndian.AppendUint32(nil, window))))
	return s, conn
}

func http2Frame(kind, flags byte, stream uint32, payload string) []byte {
	header := []byte{0, byte(len(payload) >> 8), byte(len(payload)), kind, flags}
	return append(binary.BigEndian.AppendUint32(header, stream), payload...)
}

// TestUnreadHTTP2ResponsesAreCharged: net/http keeps a request after its handler, until the response is written.
func TestUnreadHTTP2ResponsesAreCharged(t *testing.T) {
	simulate(t, testUnreadHTTP2ResponsesAreCharged)
}

func testUnreadHTTP2ResponsesAreCharged(t *testing.T) {
	s, conn := dialHTTP2(t, 0)
	held := func() int64 {
		conns, streams, _ := s.Conns.Usage()
		return conns + streams
	}
	s.Conns.SetBytesMax(listener.ConnBytesMin) // so that half of the requests are rejected
	const requests = 34
	for i := range uint32(requests) {
		conn.Write(http2Frame(1, 5, 2*i+1, "\x82\x87\x04\x08/version\x01\x01a"))
	}
	for headers, b := 0, make([]byte, 9); headers < requests; { // they are sent when the handler has returned
		if _, err := io.ReadFull(conn, b); err != nil {
			t.Fatal(err)
		}
		io.CopyN(io.Discard, conn, int64(binary.BigEndian.Uint16(b[1:])))
		if b[3] == 1 {
			headers++
		}
	}
	if held() < (requests/2-1)*(listener.HTTP2StreamBytes+listener.RejectedStreamBytes) {
		t.Errorf("%d bytes are held for %d responses", held(), requests)
	}
	conn.Close()
	s.conn.Close()
	eventually(t, "the budget to be empty", func() bool { return held() == 0 })
}

// TestRejectionsThroughTheRelay: net/http's client stops reading while its write blocks. If the gRPC server stopped
// reading until it has written a rejection, both would wait.
//
// It runs on the real clock: its clients never pause, so a simulated one would never cancel their calls.
func TestRejectionsThroughTheRelay(t *testing.T) {
	long.Sweep(t)
	t.Parallel()
	s, client := startTLS(t)
	s.Budget.Meter.Streams.SetCapacity(0)
	conn := dial(t, s.address(),
		grpc.WithTransportCredentials(credentials.NewTLS(offeringBoth(client.Dial("127.0.0.1")))))
	kv, put := pb.NewKVClient(conn), &pb.PutRequest{Key: []byte("a"), Value: make([]byte, 300<<10)}
	ctx, stop := context.WithCancel(t.Context())
	var all sync.WaitGroup
	defer all.Wait()
	defer stop()
	repeat := func(call func()) {
		all.Go(func() {
			for ctx.Err() == nil {
				call()
			}
		})
	}
	for range 4 {
		repeat(func() { kv.Put(ctx, put) })
		repeat(func() { kv.Range(ctx, &pb.RangeRequest{Key: put.Key}) })
		repeat(func() { // the client returns the window of a cancelled call from the goroutine that reads
			short, cancel := context.WithTimeout(ctx, rand.N(60*time.Millisecond))
			defer cancel()
			kv.Range(short, &pb.RangeRequest{Key: put.Key})
		})
	}
	var watches sync.WaitGroup
	for range 4 {
		watches.Go(func() {
			for i := 0; i < 150 && !t.Failed(); i++ {
				w, err := pb.NewWatchClient(conn).Watch(ctx)
				if err == nil {
					_, err = w.Recv()
				}
				expectMemoryLimit(t, "a watch", err)
			}
		})
	}
	watches.Wait()
}
