package instance

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/gorilla/websocket"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"

	"github.com/balsa-raft/balsa/internal/server/etcdapi"
	"github.com/balsa-raft/balsa/internal/server/listener"
)

// post makes a call over HTTP.
func post(t *testing.T, address, path, body string) (code int, resp string) {
	t.Helper()
	client := httpClient(t)
	defer client.CloseIdleConnections()
	r, err := client.Post("http://"+address+path, "application/json", strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	defer r.Body.Close()
	b, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	return r.StatusCode, string(b)
}

// watchOverHTTP opens a watch over HTTP, and returns when it is established.
func watchOverHTTP(t *testing.T, s *testServer) (lines *bufio.Reader, disconnect func()) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+s.address()+"/v3/watch",
		strings.NewReader(`{"create_request":{"key":"YQ=="}}`))
	if err != nil {
		t.Fatal(err)
	}
	resp, err := httpClient(t).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cancel(); resp.Body.Close() })
	lines = bufio.NewReader(resp.Body)
	if line, err := lines.ReadString('\n'); err != nil || !strings.Contains(line, `"created":true`) {
		t.Fatalf("%q %v", line, err)
	}
	return lines, cancel
}

// openWebsocketWatch does the same over a websocket.
func openWebsocketWatch(t *testing.T, s *testServer) *websocket.Conn {
	t.Helper()
	conn, _, err := websocketDialer(t).DialContext(t.Context(), "ws://"+s.address()+"/v3/watch", nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	conn.SetReadDeadline(time.Now().Add(testTimeout))
	if err := conn.WriteMessage(websocket.TextMessage, []byte(`{"create_request":{"key":"YQ=="}}`)); err != nil {
		t.Fatal(err)
	}
	if _, message, err := conn.ReadMessage(); err != nil || !strings.Contains(string(message), `"created":true`) {
		t.Fatalf("%q %v", message, err)
	}
	return conn
}

// awaitStreams waits until want streams are open.
func awaitStreams(t *testing.T, s *testServer, want int) {
	t.Helper()
	got := -1
	for end := time.Now().Add(testTimeout); got != want && time.Now().Before(end); time.Sleep(time.Millisecond) {
		got = s.Streams.Len()
	}
	if got != want {
		t.Fatalf("%d streams are open, want %d", got, want)
	}
}

// TestGatewayClientsThatLeave: a stream ends when its client disconnects abruptly.
func TestGatewayClientsThatLeave(t *testing.T) { simulate(t, testGatewayClientsThatLeave) }

func testGatewayClientsThatLeave(t *testing.T) {
	s := start(t, nil)
	_, goAway := watchOverHTTP(t, s)
	conn := openWebsocketWatch(t, s)
	awaitStreams(t, s, 2)
	goAway()
	awaitStreams(t, s, 1)
	conn.NetConn().Close()
	awaitStreams(t, s, 0)
}

// TestGatewayBodies: as in etcd, a body is its first JSON value.
func TestGatewayBodies(t *testing.T) { simulate(t, testGatewayBodies) }

func testGatewayBodies(t *testing.T) {
	s := start(t, nil)
	for _, value := range []string{"dg==", strings.Repeat("dnZ2", 10_000)} {
		put := `{"key": "YQ==", "value": "` + value + `", "prev_kv": true}`
		for _, c := range []struct{ body, want string }{
			{put, `"revision"`}, {"\r\n " + put + "\r\n", value}, {put + " rest", value},
			{put + `{"key": "Yg=="}`, value},
			{put[:len(put)-1], "unexpected EOF"}, {"x" + put, "invalid character 'x'"}, {" ", "key is not provided"},
			{put[:len(put)-1] + `, "z": 1e}`, "invalid character '}'"},
		} {
			if _, got := post(t, s.address(), "/v3/kv/put", c.body); !strings.Contains(got, c.want) {
				t.Errorf("%.30q, of %d bytes: got %.200s, want %.30s", c.body, len(c.body), got, c.want)
			}
		}
	}
}

// TestGatewayStops: clients that watch over HTTP are notified when the member stops, and do not delay it.
func TestGatewayStops(t *testing.T) { simulate(t, testGatewayStops) }

func testGatewayStops(t *testing.T) {
	s := start(t, nil)
	lines, _ := watchOverHTTP(t, s)
	conn := openWebsocketWatch(t, s)
	started := time.Now()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(started); took > 10*time.Millisecond { // net/http polls for idle connections, with jitter
		t.Errorf("Close took %v", took)
	}
	const want = `{"error":{"code":14,"message":"etcdserver: server stopped"}}`
	if line, err := io.ReadAll(lines); strings.ReplaceAll(string(line), ", ", ",") != want+"\n" {
		t.Errorf("over HTTP: %q %v", line, err)
	}
	if _, message, err := conn.ReadMessage(); strings.ReplaceAll(string(message), ", ", ",") != want {
		t.Errorf("over a websocket: %q %v", message, err)
	}
	if _, _, err := conn.ReadMessage(); !websocket.IsCloseError(err, websocket.CloseNormalClosure) {
		t.Errorf("the end of a websocket: %v", err)
	}
}

// TestGatewayLimits: a body that is larger than any request is not read to its end.
func TestGatewayLimits(t *testing.T) { simulate(t, testGatewayLimits) }

func testGatewayLimits(t *testing.T) {
	s := start(t, func(c *Config) { c.MaxRequestBytes = 1 << 10 })
	limit := 2 * (1<<10 + etcdapi.GRPCOverheadBytes)
	value := func(n int) string { return `{"key":"YQ==","value":"` + strings.Repeat("YWFh", n/4) + `"}` }
	for _, test := range []struct {
		size int
		code int
		text string
	}{
		{1 << 10, 200, `"header"`},
		{4 << 10, 400, "etcdserver: request is too large"},
		{limit, 400, "etcdserver: request is too large"},
		{64 << 20, 400, "etcdserver: request is too large"},
	} {
		code, resp := post(t, s.address(), "/v3/kv/put", value(test.size))
		if code != test.code || !strings.Contains(resp, test.text) {
			t.Errorf("%d bytes: %d %s", test.size, code, resp)
		}
	}
	conn := openWebsocketWatch(t, s)
	conn.WriteMessage(websocket.TextMessage, make([]byte, limit+1)) // the write may fail partway
	if _, _, err := conn.ReadMessage(); err == nil {
		t.Error("an oversized message got a response")
	}
	awaitStreams(t, s, 0)
}

// TestHTTPAddresses: the addresses for probes serve no calls, and those for clients over HTTP do.
func TestHTTPAddresses(t *testing.T) { simulate(t, testHTTPAddresses) }

func testHTTPAddresses(t *testing.T) {
	config := testConfig(t)
	config.ListenHTTP, config.ListenClientHTTP = []string{"127.0.0.1:0"}, []string{"127.0.0.1:0"}
	prepared := newTestRun(t, config)
	all, err := listener.Listen(config.Env.Listen, []string{"127.0.0.1:0", "127.0.0.1:0", "127.0.0.1:0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	n, st := openTestNode(t, prepared)
	s := newServer(prepared, n, st).serve(listener.Set{Clients: all[:1], ClientHTTP: all[1:2], Probes: all[2:]})
	defer s.Close()
	<-s.Ready()
	for i, want := range []int{200, 200, 404} {
		address := all[i].Addr().String()
		if code, resp := post(t, address, "/v3/kv/range", `{"key":"YQ=="}`); code != want {
			t.Errorf("%d: a call: %d %s", i, code, resp)
		}
		r, err := httpClient(t).Get("http://" + address + "/readyz")
		if err != nil {
			t.Fatal(err)
		}
		if r.Body.Close(); r.StatusCode != 200 {
			t.Errorf("%d: /readyz: %s", i, r.Status)
		}
	}
}

func TestNoGateway(t *testing.T) { simulate(t, testNoGateway) }

func testNoGateway(t *testing.T) {
	s := start(t, func(c *Config) { c.NoGateway = true })
	if code, resp := post(t, s.address(), "/v3/kv/range", `{"key":"YQ=="}`); code != 404 {
		t.Errorf("%d %s", code, resp)
	}
}

func TestCompressedCall(t *testing.T) { simulate(t, testCompressedCall) }

func testCompressedCall(t *testing.T) {
	s := start(t, nil)
	if _, err := pb.NewKVClient(s.conn).Put(t.Context(), &pb.PutRequest{Key: []byte("a")},
		grpc.UseCompressor("gzip")); err != nil {
		t.Error(err)
	}
}
