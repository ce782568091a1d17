package instance

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/proctest"
	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/rpc"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"
)

// dialFrom connects from another host, as another client.
func dialFrom(t *testing.T, s *testServer, host string) *grpc.ClientConn {
	t.Helper()
	return dial(t, s.address(), withDialer(simulationOf(t).network.Host(host).DialContext))
}

// dialLazy connects with small fixed flow control windows. By default they grow, and buffer unread responses.
func dialLazy(t *testing.T, s *testServer) *grpc.ClientConn {
	t.Helper()
	return dial(t, s.address(), grpc.WithStaticStreamWindowSize(64<<10), grpc.WithStaticConnWindowSize(64<<10))
}

// expectRejected checks that a client was rejected with an error that names the setting.
func expectRejected(t *testing.T, s *testServer, resource admit.Resource, err error) {
	t.Helper()
	text, setting := fmt.Sprint(err), "--"+admit.ResourceInfo[resource].Setting
	if !strings.Contains(text, "etcdserver: too many requests: this client, 127.0.0.1, ") ||
		!strings.HasSuffix(text, setting) {
		t.Errorf("want etcd's error and %s, got %v", setting, err)
	}
	if s.Clients.Rejected[resource].Load() == 0 {
		t.Errorf("no rejection is counted for %s", setting)
	}
}

// TestClientConnections: a client that opens too many connections gets an error in any protocol, and others are
// admitted.
func TestClientConnections(t *testing.T) { simulate(t, testClientConnections) }

func testClientConnections(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxClientConnections = 2 })
	var open []net.Conn
	for range 2 {
		c := dialTCP(t, s.address())
		open = append(open, c)
	}
	eventually(t, "two connections", func() bool {
		return s.Clients.Get(admit.ClientName{Address: "127.0.0.1"},
			admit.Streams).Held[admit.Connections].Load() == 2
	})
	_, err := pb.NewKVClient(s.conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("a")})
	if err == nil || !strings.Contains(err.Error(), "this client, 127.0.0.1, would have more than 2 connections: see "+
		"--max-client-connections") {
		t.Errorf("over gRPC: %v", err)
	}
	c := dialTCP(t, s.address())
	fmt.Fprint(c, "GET /version HTTP/1.1\r\nHost: a\r\n\r\n")
	resp, err := io.ReadAll(c)
	if err != nil || !strings.HasPrefix(string(resp), "HTTP/1.1 429 ") ||
		!strings.HasSuffix(string(resp), "--max-client-connections\n") {
		t.Errorf("over HTTP: %q %v", resp, err)
	}
	if code, text := httpGet(t, s, "/livez"); code != 200 {
		t.Errorf("a probe from the same address: %d %s", code, text)
	}
	other := pb.NewKVClient(dialFrom(t, s, "127.0.0.2"))
	if _, err := other.Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
		t.Errorf("another client: %v", err)
	}
	open[0].Close()
	eventually(t, "a slot to be freed by the closed connection", func() bool {
		_, err := pb.NewKVClient(s.conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("a")})
		return err == nil
	})
}

// TestClientConnectionsWithTLS: a TLS client gets the reason too. It is also logged and counted, regardless of other
// recent rejections.
func TestClientConnectionsWithTLS(t *testing.T) { simulate(t, testClientConnectionsWithTLS) }

func testClientConnectionsWithTLS(t *testing.T) {
	log := &proctest.Buffer{}
	files, client := testcerts.ServerAndClient(t)
	s := start(t, func(c *Config) {
		c.ListenClients, c.ClientTLS = []string{"https://127.0.0.1:0"}, files.Accept()
		c.MaxClientConnections, c.Logger = 1, slog.New(slog.NewTextHandler(log, nil))
	})
	s.Clients.Reject(admit.ClientName{Address: "10.0.0.1"}, admit.Watches, 1)
	dialTCP(t, s.address())
	eventually(t, "the first connection", func() bool {
		return s.Clients.Get(admit.ClientName{Address: "127.0.0.1"},
			admit.Streams).Held[admit.Connections].Load() == 1
	})
	web := httpsClient(t, client.Dial("127.0.0.1"))
	r, err := web.Get("https://" + s.address() + "/version")
	if err != nil {
		t.Fatal(err)
	}
	if r.Body.Close(); r.StatusCode != http.StatusTooManyRequests {
		t.Errorf("a second connection: %s", r.Status)
	}
	if n := s.Clients.Rejected[admit.Connections].Load(); n != 1 ||
		!strings.Contains(log.String(), "would have more than 1 connections") {
		t.Errorf("%d are counted, and the log has\n%s", n, log)
	}
}

// TestClientStreams: if a client has too many calls in flight, its next one is rejected, and others are served.
func TestClientStreams(t *testing.T) { simulate(t, testClientStreams) }

func testClientStreams(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxClientStreams = 3 })
	ctx, cancel := context.WithCancel(t.Context())
	for range 3 {
		w, err := pb.NewWatchClient(s.conn).Watch(ctx)
		if err != nil {
			t.Fatal(err)
		}
		create(t, w, "a")
	}
	put := func(conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a")})
		return err
	}
	err := put(s.conn)
	expectRejected(t, s, admit.Streams, err)
	if status.Code(err) != codes.ResourceExhausted {
		t.Errorf("the code is %v", status.Code(err))
	}
	if code, resp := post(t, s.address(), "/v3/kv/range", `{"key":"YQ=="}`); code != 429 ||
		!strings.Contains(resp, "--max-client-streams") {
		t.Errorf("over HTTP it is the same client, and gets %d %s", code, resp)
	}
	if err := put(dialFrom(t, s, "127.0.0.2")); err != nil {
		t.Errorf("another client: %v", err)
	}
	health := grpc_health_v1.NewHealthClient(s.conn)
	if _, err := health.Check(t.Context(), &grpc_health_v1.HealthCheckRequest{}); err != nil {
		t.Errorf("a health check: %v", err)
	}
	cancel()
	eventually(t, "after the others have ended", func() bool { return put(s.conn) == nil })
}

// TestClientWatches: if a client has too many watches, its next one is rejected. The others continue.
func TestClientWatches(t *testing.T) { simulate(t, testClientWatches) }

func testClientWatches(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxClientWatches = 3 })
	ctx, leave := context.WithCancel(t.Context())
	first, err := pb.NewWatchClient(s.conn).Watch(ctx)
	if err != nil {
		t.Fatal(err)
	}
	second, err := pb.NewWatchClient(s.conn).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	create(t, first, "a")
	create(t, first, "a")
	create(t, second, "a")
	rejected := create(t, second, "a")
	if !rejected.Canceled {
		t.Fatal("a fourth watch")
	}
	expectRejected(t, s, admit.Watches, fmt.Errorf("%s", rejected.CancelReason))
	other, err := pb.NewWatchClient(dialFrom(t, s, "127.0.0.2")).Watch(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if create(t, other, "a").Canceled {
		t.Error("another client's watch was rejected")
	}
	if err := second.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CancelRequest{
		CancelRequest: &pb.WatchCancelRequest{}}}); err != nil {
		t.Fatal(err)
	}
	if r, err := second.Recv(); err != nil || !r.Canceled {
		t.Fatal(r, err)
	}
	if create(t, second, "a").Canceled {
		t.Error("a canceled watch did not free its slot")
	}
	leave()
	eventually(t, "the ended call's slots to be freed", func() bool { return !create(t, second, "a").Canceled })
	if create(t, second, "a").Canceled || !create(t, second, "a").Canceled {
		t.Error("the ended call did not free exactly its two slots")
	}
}

// create asks for a watch and returns the response.
func create(t *testing.T, w pb.Watch_WatchClient, key string) *pb.WatchResponse {
	t.Helper()
	err := w.Send(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{
		CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}})
	if err != nil {
		t.Fatal(err)
	}
	r, err := w.Recv()
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestClientRequestRate: a client may burst one second's requests, and is then held to the rate.
func TestClientRequestRate(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := &admit.Client{}
		ask := func() (n int) {
			for c.AllowRequest(100) {
				n++
			}
			return n
		}
		if n := ask(); n != 100 {
			t.Errorf("%d at once", n)
		}
		time.Sleep(250 * time.Millisecond)
		if n := ask(); n != 25 {
			t.Errorf("%d after a quarter of a second", n)
		}
		time.Sleep(time.Hour)
		if n := ask(); n != 100 {
			t.Errorf("%d after an hour", n)
		}
	})
}

// TestClientRequestRateIsEnforced: a client above its rate is rejected, and others are not.
func TestClientRequestRateIsEnforced(t *testing.T) { simulate(t, testClientRequestRateIsEnforced) }

func testClientRequestRateIsEnforced(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxClientRequestRate = 1 })
	get := func(conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Range(t.Context(), &pb.RangeRequest{Key: []byte("a")})
		return err
	}
	if err := get(s.conn); err != nil {
		t.Error(err)
	}
	expectRejected(t, s, admit.RequestRate, get(s.conn))
	if err := get(dialFrom(t, s, "127.0.0.2")); err != nil {
		t.Errorf("another client: %v", err)
	}
}

// TestClientResponses: if a client does not read responses, its further reads are rejected. Others read, and it can
// write.
func TestClientResponses(t *testing.T) { simulate(t, testClientResponses) }

func testClientResponses(t *testing.T) {
	const size = 1 << 20
	s := start(t, func(c *Config) { c.MaxClientResponseBytes = 4 * size })
	kv := pb.NewKVClient(s.conn)
	for i := range 8 {
		put := &pb.PutRequest{Key: fmt.Append(nil, i), Value: make([]byte, size)}
		if _, err := kv.Put(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}
	everything := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	get := func(conn *grpc.ClientConn) error {
		_, err := pb.NewKVClient(conn).Range(t.Context(), everything, grpc.MaxCallRecvMsgSize(1<<30))
		return err
	}
	if err := get(s.conn); err != nil {
		t.Errorf("a single response that is larger than the limit: %v", err)
	}
	s.expectNothingHeld(t)
	me := s.Clients.Get(admit.ClientName{Address: "127.0.0.1"}, admit.Watches)
	eventually(t, "the response to be released", func() bool { return me.Held[admit.ResponseBytes].Load() == 0 })

	// The windows of an ordinary connection grow until it buffers whole ranges that nobody reads.
	narrow := pb.NewKVClient(dialLazy(t, s))
	slow, cancel := context.WithCancel(t.Context())
	for range 4 * size / rpc.StreamBytes {
		if _, err := narrow.RangeStream(slow, everything); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "queued parts", func() bool { return me.Held[admit.ResponseBytes].Load() >= 4*size })
	parts, err := kv.RangeStream(t.Context(), everything)
	if err == nil {
		_, err = parts.Recv()
	}
	expectRejected(t, s, admit.ResponseBytes, err)
	cancel()
	eventually(t, "the streams to be released", func() bool { return me.Held[admit.ResponseBytes].Load() == 0 })

	lazy := dialLazy(t, s)
	for range 6 {
		stream, err := lazy.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, pb.KV_Range_FullMethodName)
		if err != nil {
			t.Fatal(err)
		}
		if err := stream.SendMsg(&pb.RangeRequest{Key: []byte("0")}); err != nil {
			t.Fatal(err)
		}
		stream.CloseSend() // and nobody reads
	}
	eventually(t, "queued responses", func() bool { return me.Held[admit.ResponseBytes].Load() > 4*size })
	expectRejected(t, s, admit.ResponseBytes, get(s.conn))
	if _, err := kv.Put(t.Context(), &pb.PutRequest{Key: []byte("a")}); err != nil {
		t.Errorf("a write: %v", err)
	}
	if err := get(dialFrom(t, s, "127.0.0.2")); err != nil {
		t.Errorf("another client: %v", err)
	}
	lazy.Close()
	eventually(t, "the connection to be closed", func() bool {
		return get(s.conn) == nil
	})
}

// TestSmallReadsBesideALargeResponse: a response may exceed the limit if it is the only one. Meanwhile its client can
// still read single keys and counts, up to a bound.
func TestSmallReadsBesideALargeResponse(t *testing.T) {
	simulate(t, testSmallReadsBesideALargeResponse)
}

func testSmallReadsBesideALargeResponse(t *testing.T) {
	const size = 1 << 20
	s := start(t, func(c *Config) { c.MaxClientResponseBytes = size })
	kv := pb.NewKVClient(s.conn)
	for i := range 8 {
		put := &pb.PutRequest{Key: fmt.Append(nil, i), Value: make([]byte, size)}
		if _, err := kv.Put(t.Context(), put); err != nil {
			t.Fatal(err)
		}
	}
	everything := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}}
	lazy := dialLazy(t, s)
	large, err := lazy.NewStream(t.Context(), &grpc.StreamDesc{ServerStreams: true}, pb.KV_Range_FullMethodName)
	if err != nil {
		t.Fatal(err)
	}
	if err := large.SendMsg(everything); err != nil {
		t.Fatal(err)
	}
	large.CloseSend() // and nobody reads
	me := s.Clients.Get(admit.ClientName{Address: "127.0.0.1"}, admit.Watches)
	eventually(t, "a queued response", func() bool { return me.Held[admit.ResponseBytes].Load() > 4*size })

	one := &pb.RangeRequest{Key: []byte("0")}
	count := &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}, CountOnly: true}
	for _, small := range []*pb.RangeRequest{one, count} {
		if _, err := kv.Range(t.Context(), small); err != nil {
			t.Errorf("%v: %v", small, err)
		}
	}
	_, err = kv.Range(t.Context(), everything)
	expectRejected(t, s, admit.ResponseBytes, err)

	me.Held[admit.ResponseBytes].Add(1 << 50) // more than any single response, so this stands for many
	_, err = kv.Range(t.Context(), one)
	expectRejected(t, s, admit.ResponseBytes, err)
	if _, err := kv.Range(t.Context(), count); err != nil {
		t.Errorf("a count takes no memory: %v", err)
	}
}

// TestClientResponsesOverHTTP: if a user does not read responses over HTTP, further reads there are rejected.
func TestClientResponsesOverHTTP(t *testing.T) { simulate(t, testClientResponsesOverHTTP) }

func testClientResponsesOverHTTP(t *testing.T) {
	const size = 1 << 20
	s := start(t, func(c *Config) { c.MaxClientResponseBytes = size })
	c, root, _ := s.withUsers(t)
	for i := range 16 {
		c.mustCall("Put", fmt.Sprintf(`key:"%d" value:"%s"`, i, strings.Repeat("v", size)), "token", root)
	}
	ask := func() *http.Response {
		r, err := http.NewRequestWithContext(t.Context(), "POST", "http://"+s.address()+"/v3/kv/range",
			strings.NewReader(`{"key":"AA==","range_end":"AA=="}`))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Authorization", root)
		resp, err := httpClient(t).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		return resp
	}
	unread := ask()
	defer unread.Body.Close()
	again := ask()
	defer again.Body.Close()
	text, _ := io.ReadAll(io.LimitReader(again.Body, 1000))
	if unread.StatusCode != 200 || again.StatusCode != 429 ||
		!strings.Contains(string(text), "--max-client-answer-bytes") {
		t.Errorf("%s, and then %s %s", unread.Status, again.Status, text)
	}
}
