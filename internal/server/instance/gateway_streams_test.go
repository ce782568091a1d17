package instance

import (
	"bufio"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/balsa-raft/balsa/internal/server/listener"
)

// openBody returns a request body that stays open, and a function that adds to it.
func openBody(t *testing.T, first string) (body io.Reader, send func(string)) {
	r, w := io.Pipe()
	t.Cleanup(func() { w.Close() })
	return struct {
		io.Reader
		io.Closer
	}{io.MultiReader(strings.NewReader(first), r), r}, func(text string) { io.WriteString(w, text) }
}

// TestJSONStreamsLast: the time limit is for each request, and not for a stream or the pauses in it.
func TestJSONStreamsLast(t *testing.T) {
	simulateEach(t, map[string]bool{"HTTP1": false, "HTTP2": true}, func(t *testing.T, isHTTP2 bool) {
		s := start(t, func(c *Config) { c.ElectionTimeout, c.HeartbeatInterval = 10*time.Second, time.Second })
		open := func(path string, body io.Reader) func() string {
			if isHTTP2 {
				return dialAsProxy(t, s.address(), nil).lines(path, body)
			}
			return newProxyConn(t, httpTransport(t, nil), s.address()).lines(path, body)
		}
		c := caller{t, s.conn}
		c.mustCall("LeaseGrant", `ID:7 TTL:600`)
		c.mustCall("Put", `key:"k/1"`)
		leases, renew := openBody(t, `{"ID":7}`+"\n")
		watchers, add := openBody(t, watchOfK+"\n")
		slow, _ := openBody(t, `{"ID":7} {"ID":`)
		renewed, watched := open("/v3/lease/keepalive", leases), open("/v3/watch", watchers)
		interrupted := open("/v3/lease/keepalive", slow)
		halfClosed := open("/v3/watch", strings.NewReader(watchOfK))
		observed := open("/v3/election/observe", strings.NewReader(`{"name":"aw=="}`))
		for _, next := range []func() string{renewed, watched, interrupted, halfClosed, observed} {
			expectText(t, next(), "result")
		}
		renew(`{"ID":`)
		for range 2 { // a request is incomplete all the time, but each arrives in time
			time.Sleep(listener.BodyTimeout * 2 / 3)
			renew(`7}{"ID":`)
			expectText(t, renewed(), `"600"`)
		}
		expectText(t, interrupted(), `{"error":`)
		defer time.AfterFunc(time.Second, func() { s.Close() }).Stop()
		add(watchOfK)
		expectText(t, watched(), "created")
		c.mustCall("Put", `key:"k"`)
		c.mustCall("Put", `key:"k/1"`)
		expectText(t, halfClosed(), "events")
		expectText(t, observed(), "result")
	})
}

// TestJSONStreamAfterContinue: "curl -T -" sends this header, and waits for each response before its next request.
func TestJSONStreamAfterContinue(t *testing.T) { simulate(t, testJSONStreamAfterContinue) }

func testJSONStreamAfterContinue(t *testing.T) {
	s := start(t, nil)
	body, send := openBody(t, watchOfK+"\n")
	c := newProxyConn(t, httpTransport(t, nil), s.address())
	started := time.Now()
	lines := bufio.NewReader(c.open("/v3/watch", body, http.Header{"Expect": {"100-continue"}}).Body)
	for range 2 {
		line, _ := lines.ReadString('\n')
		expectText(t, line, "created")
		send(watchOfK + "\n")
	}
	if took := time.Since(started); took > time.Second {
		t.Errorf("two requests took %v", took)
	}
}
