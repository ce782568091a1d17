package instance

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/balsa-raft/balsa"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/member/part"
	"github.com/balsa-raft/balsa/internal/store/kv"
)

func httpGet(t *testing.T, s *testServer, path string) (code int, body string) {
	t.Helper()
	return httpGetAt(t, s.address(), path)
}

func httpGetAt(t *testing.T, address, path string) (code int, body string) {
	t.Helper()
	client := httpClient(t)
	defer client.CloseIdleConnections()
	r, err := client.Get("http://" + address + path)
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

func TestHTTP(t *testing.T) { simulate(t, testHTTP) }

func testHTTP(t *testing.T) {
	s := start(t, nil)
	for _, test := range []struct {
		path string
		code int
		body string
	}{
		{"/version", 200, `{"etcdserver":"3.7.3","etcdcluster":"3.7.0","storage":"3.7.0","balsa":"1.2.3"}`},
		{"/health", 200, `{"health":"true","reason":""}`},
		{"/health?serializable=true", 200, `{"health":"true","reason":""}`},
		{"/health?exclude=NOSPACE", 200, `{"health":"true","reason":""}`},
		{"/livez", 200, "ok\n"},
		{"/livez?verbose", 200, "[+]serializable_read ok\nok\n"},
		{"/livez?verbose&exclude=serializable_read", 200, "ok\n"},
		{"/livez/serializable_read?verbose&exclude=serializable_read", 200, "[+]serializable_read ok\nok\n"},
		{"/livez/linearizable_read", 404, "404 page not found\n"},
		{"/readyz", 200, "ok\n"},
		{"/readyz?verbose&exclude=nothing", 200,
			"[+]data_corruption ok\n[+]serializable_read ok\n[+]linearizable_read ok\n[+]non_learner ok\nok\n"},
		{"/readyz?verbose&exclude=serializable_read&exclude=non_learner", 200,
			"[+]data_corruption ok\n[+]linearizable_read ok\nok\n"},
		{"/readyz/linearizable_read", 200, "ok\n"},
		{"/debug/pprof/", 404, "404 page not found\n"},
		{"/", 404, "404 page not found\n"},
	} {
		if code, body := httpGet(t, s, test.path); code != test.code || body != test.body {
			t.Errorf("%s: %d %s", test.path, code, body)
		}
	}
	browser, _ := http.NewRequest(http.MethodGet, "http://"+s.address()+"/", nil)
	browser.Header.Set("Accept", "text/html,*/*")
	r, err := httpClient(t).Do(browser)
	if err != nil {
		t.Fatal(err)
	}
	hint, _ := io.ReadAll(r.Body)
	if r.Body.Close(); r.StatusCode != http.StatusNotFound || !strings.Contains(string(hint), "--page read") {
		t.Errorf("a browser gets %s: %s", r.Status, hint)
	}
	r, err = httpClient(t).Post("http://"+s.address()+"/health", "text/plain", nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("POST: %s", r.Status)
	}
}

// TestHeaderBytes: a client cannot make the server buffer a header of unbounded length.
func TestHeaderBytes(t *testing.T) { simulate(t, testHeaderBytes) }

func testHeaderBytes(t *testing.T) {
	s := start(t, nil)
	for _, test := range []struct{ bytes, code int }{{listener.HeaderBytesMax / 2, 200},
		{2 * listener.HeaderBytesMax, 431}} {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+s.address()+"/version", nil)
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("X-Long", strings.Repeat("x", test.bytes))
		resp, err := httpClient(t).Do(r)
		if err != nil {
			t.Fatal(err)
		}
		if resp.Body.Close(); resp.StatusCode != test.code {
			t.Errorf("a header of %d bytes: %s, want %d", test.bytes, resp.Status, test.code)
		}
	}
}

// TestReadyzWaitsForPublication: a member that is stopped as soon as it is ready must not be listed as unstarted.
func TestReadyzWaitsForPublication(t *testing.T) {
	simulate(t, func(t *testing.T) {
		store := &unpublishedStore{}
		s := openOver(t, testConfig(t), func(st part.Store) part.Store {
			store.Store = st
			return store
		})
		<-s.Ready()
		if code, body := httpGet(t, s, "/readyz"); code != 503 || !strings.Contains(body, "has not published") {
			t.Errorf("before the publication: %d %s", code, body)
		}
		time.AfterFunc(100*time.Millisecond, func() { store.published.Store(true) })
		if code, body := httpGet(t, s, "/readyz"); code != 200 {
			t.Errorf("during the publication: %d %s", code, body)
		}
	})
}

// unpublishedStore hides the members' attributes until published is set.
type unpublishedStore struct {
	part.Store
	published atomic.Bool
}

func (s *unpublishedStore) Members() []kv.MemberAttributes {
	if !s.published.Load() {
		return nil
	}
	return s.Store.Members()
}

func TestUnhealthy(t *testing.T) { simulate(t, testUnhealthy) }

func testUnhealthy(t *testing.T) {
	s := start(t, nil)
	s.node.failRead(balsa.ErrOverloaded)
	code, body := httpGet(t, s, "/health")
	if code != 503 || body != `{"health":"false","reason":"RANGE ERROR:balsa: overloaded"}` {
		t.Errorf("overloaded: %d %s", code, body)
	}
	if code, body := httpGet(t, s, "/readyz"); code != 503 ||
		body != "[+]data_corruption ok\n[+]serializable_read ok\n"+
			"[-]linearizable_read failed: rpc error: code = ResourceExhausted desc = etcdserver: too many "+
			"requests\n[+]non_learner ok\n\n" {
		t.Errorf("overloaded: %d %s", code, body)
	}
	if code, _ := httpGet(t, s, "/livez"); code != 200 {
		t.Errorf("livez: %d", code)
	}
	s.node.loseLeader()
	time.Sleep(2 * part.ViewAgeMax)
	if code, body := httpGet(t, s, "/health"); code != 503 || body != `{"health":"false","reason":"RAFT NO LEADER"}` {
		t.Errorf("no leader: %d %s", code, body)
	}
	if code, _ := httpGet(t, s, "/health?serializable=true"); code != 200 {
		t.Errorf("serializable: %d", code)
	}
	if err := s.node.Close(); err != nil {
		t.Fatal(err)
	}
	code, body = httpGet(t, s, "/health?serializable=true")
	if code != 503 || !strings.Contains(body, "SERVER STOPPED") {
		t.Errorf("stopped: %d %s", code, body)
	}
	code, body = httpGet(t, s, "/livez")
	if code != 503 || !strings.Contains(body, "[-]serializable_read failed: balsa: closed") {
		t.Errorf("stopped: %d %s", code, body)
	}
}

// TestHealthUnderAlarms: under an alarm, probes get the same responses as from etcd.
func TestHealthUnderAlarms(t *testing.T) { simulate(t, testHealthUnderAlarms) }

func testHealthUnderAlarms(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	check := func(path string, code int, want string) {
		t.Helper()
		if got, body := httpGet(t, s, path); got != code || !strings.Contains(body, want) {
			t.Errorf("%s: %d %s, want %d %s", path, got, body, code, want)
		}
	}
	c.call("Alarm", `action:ACTIVATE alarm:NOSPACE memberID:9`)
	check("/health", 503, `{"health":"false","reason":"ALARM NOSPACE"}`)
	check("/health?exclude=NOSPACE", 200, `"true"`)
	check("/health?exclude=NOSPACE&serializable=true", 200, `"true"`)
	check("/readyz", 200, "ok")
	c.call("Alarm", `action:ACTIVATE alarm:CORRUPT memberID:9`)
	check("/health?exclude=NOSPACE", 503, "ALARM CORRUPT")
	check("/health?exclude=NOSPACE&exclude=CORRUPT", 200, `"true"`)
	check("/readyz", 503, "[-]data_corruption failed: alarm activated: CORRUPT")
	check("/readyz?exclude=data_corruption", 200, "ok")
	check("/livez", 200, "ok")
}

func TestMetrics(t *testing.T) { simulate(t, testMetrics) }

func testMetrics(t *testing.T) {
	s := start(t, nil)
	c := caller{t, s.conn}
	c.call("Put", `key:"a"`)
	c.call("Put", ``)
	s.node.failPropose(balsa.ErrUnknownOutcome)
	c.call("Put", `key:"a"`)
	code, body := httpGet(t, s, "/metrics")
	if code != 200 {
		t.Fatalf("%d", code)
	}
	for _, line := range []string{
		"etcd_server_has_leader 1",
		"etcd_server_is_leader 1",
		"etcd_server_leader_changes_seen_total 1",
		"etcd_server_proposals_pending 0",
		"etcd_server_proposals_failed_total 1",
		"# TYPE etcd_server_proposals_committed_total gauge",
		`etcd_server_version{server_version="3.7.3"} 1`,
		`etcd_server_id{server_id="8e9e05c52164694d"} 1`,
		"etcd_debugging_mvcc_current_revision 2",
		handled("OK", "Put") + " 1",
		handled("InvalidArgument", "Put") + " 1",
		handled("Unavailable", "Put") + " 1",
		handled("OK", "Range") + " 0",
	} {
		if !strings.Contains(body, line+"\n") {
			t.Errorf("missing: %s", line)
		}
	}
	if t.Failed() {
		t.Log(body)
	}
	// Every line is valid in the Prometheus text format.
	for line := range strings.Lines(body) {
		if !strings.HasPrefix(line, "# HELP ") && !strings.HasPrefix(line, "# TYPE ") &&
			len(strings.Fields(line)) != 2 {
			t.Errorf("malformed: %q", line)
		}
	}
}

func TestPprof(t *testing.T) { simulate(t, testPprof) }

func testPprof(t *testing.T) {
	s := start(t, func(c *Config) { c.Pprof = true })
	if code, _ := httpGet(t, s, "/debug/pprof/"); code != 200 {
		t.Errorf("%d", code)
	}
}

// handled returns the name in /metrics of the counter for a KV method and a status code.
func handled(code, method string) string {
	return fmt.Sprintf("grpc_server_handled_total{grpc_code=%q,grpc_method=%q,"+
		`grpc_service="etcdserverpb.KV",grpc_type="unary"}`, code, method)
}

// TestHalfClosedHealthCheck: netcat half-closes the connection after its request, and still reads the response.
func TestHalfClosedHealthCheck(t *testing.T) { simulate(t, testHalfClosedHealthCheck) }

func testHalfClosedHealthCheck(t *testing.T) {
	s := start(t, nil)
	slow := func(ctx context.Context) error {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-time.After(100 * time.Millisecond): // for the server to see the end of the request
			return nil
		}
	}
	s.node.read.Store(&slow)
	for _, path := range []string{"/health", "/readyz"} {
		conn := dialTCP(t, s.address())
		conn.SetDeadline(time.Now().Add(testTimeout))
		fmt.Fprintf(conn, "GET %s HTTP/1.0\r\n\r\n", path)
		conn.(interface{ CloseWrite() error }).CloseWrite()
		if got, err := io.ReadAll(conn); !strings.HasPrefix(string(got), "HTTP/1.0 200 ") {
			t.Errorf("%s: %v, %s", path, err, got)
		}
	}
}

// TestPeerPortHTTP: the peer port serves the paths that scripts read on etcd's.
func TestPeerPortHTTP(t *testing.T) { simulate(t, testPeerPortHTTP) }

func testPeerPortHTTP(t *testing.T) {
	s := start(t, nil)
	for path, want := range map[string]string{
		"/version": `{"etcdserver":"3.7.3","etcdcluster":"3.7.0","storage":"3.7.0","balsa":"1.2.3"}`,
		"/members": `[{"id":10276657743932975437,"peerURLs":["http://localhost:2380"],"name":"default",` +
			`"clientURLs":["http://localhost:2379"]}]`,
	} {
		if code, body := httpGetAt(t, s.node.Listener().Addr().String(), path); code != 200 || body != want {
			t.Errorf("%s: %d %s", path, code, body)
		}
	}
}
