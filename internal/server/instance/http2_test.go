package instance

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"golang.org/x/net/http2"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"github.com/balsa-raft/balsa/internal/server/settings"
)

// proxyConn is one connection of a proxy.
type proxyConn struct {
	*http.ClientConn
	t *testing.T
}

// dialAsProxy offers only h2 or, without secure, speaks h2c.
func dialAsProxy(t *testing.T, address string, secure *tls.Config) proxyConn {
	t.Helper()
	conn := dialTCP(t, address)
	if secure != nil {
		secure = secure.Clone()
		secure.NextProtos = []string{"h2"}
		conn = struct{ net.Conn }{tls.Client(conn, secure)}
	}
	transport := &http.Transport{
		DialContext: func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		Protocols:   new(http.Protocols),
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return newProxyConn(t, transport, address)
}

func newProxyConn(t *testing.T, transport *http.Transport, address string) proxyConn {
	t.Helper()
	conn, err := transport.NewClientConn(t.Context(), "http", address)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { conn.Close() })
	return proxyConn{conn, t}
}

// open sends a POST or, without a body, a GET.
func (c proxyConn) open(path string, body io.Reader, header http.Header) *http.Response {
	c.t.Helper()
	r, _ := http.NewRequest("POST", "http://127.0.0.1"+path, body)
	if r.Header = header; body == nil {
		r.Method = "GET"
	}
	response, err := c.RoundTrip(r)
	if err != nil {
		c.t.Fatal(err)
	}
	c.t.Cleanup(func() { response.Body.Close() })
	return response
}

func (c proxyConn) get(path string) string {
	c.t.Helper()
	body, _ := io.ReadAll(c.open(path, nil, http.Header{}).Body)
	return string(body)
}

// put writes the key k over gRPC, and returns the status code.
func (c proxyConn) put() string {
	c.t.Helper()
	r := c.open("/etcdserverpb.KV/Put", strings.NewReader("\x00\x00\x00\x00\x03\x0a\x01k"),
		http.Header{"Content-Type": {"application/grpc"}})
	io.Copy(io.Discard, r.Body)
	return "code " + r.Header.Get("Grpc-Status") + r.Trailer.Get("Grpc-Status")
}

// lines starts a JSON stream, and returns a function that reads a response.
func (c proxyConn) lines(path string, body io.Reader) func() string {
	c.t.Helper()
	// As curl does. Without it, net/http reads a whole HTTP/1 body before it responds.
	responses := bufio.NewReader(c.open(path, body, http.Header{"Expect": {"100-continue"}}).Body)
	return func() string {
		line, _ := responses.ReadString('\n')
		return line
	}
}

const watchOfK = `{"create_request":{"key":"aw=="}}`

// TestOnlyHTTP2: one connection carries both kinds of requests in either order, with the certificate, until a shutdown.
func TestOnlyHTTP2(t *testing.T) {
	type variant struct{ isTLS, isGRPCFirst bool }
	simulateEach(t, map[string]variant{
		"h2c": {}, "h2c after gRPC": {false, true}, "h2": {true, false}, "h2 after gRPC": {true, true},
	}, func(t *testing.T, v variant) {
		files, client := testcerts.ServerAndClient(t)
		s := start(t, func(c *Config) {
			c.ListenClients = []string{"127.0.0.1:0", "https://127.0.0.1:0"}
			c.ClientTLS, c.ClientCertAuth = files.Accept(), true
		})
		c, withUsers := dialAsProxy(t, s.address(), nil), "code 3" // no user
		if v.isTLS {
			c, withUsers = dialAsProxy(t, s.Addrs()[1].String(), client.Dial("127.0.0.1")), "code 7" // no permission
		}
		if v.isGRPCFirst {
			expectText(t, c.put(), "code 0")
		}
		expectText(t, c.get("/health"), `"health":"true"`)
		expectText(t, c.get("/metrics"), "etcd_server_has_leader 1")
		next := c.lines("/v3/watch", strings.NewReader(watchOfK))
		expectText(t, next(), "created")
		expectText(t, c.put(), "code 0")
		expectText(t, next(), "events")
		s.withUsers(t)
		expectText(t, c.put(), withUsers)
		s.Close()
		expectText(t, next(), "server stopped")
		eventually(t, "the budget to be empty", func() bool {
			conns, streams, _ := s.Conns.Usage()
			return conns == 0 && streams == 0
		})
	})
}

// TestHTTP2RequestsAreLimited: the request that exceeds the memory is rejected, and its connection continues.
func TestHTTP2RequestsAreLimited(t *testing.T) { simulate(t, testHTTP2RequestsAreLimited) }

func testHTTP2RequestsAreLimited(t *testing.T) {
	s := start(t, nil)
	s.Conns.SetBytesMax(listener.ConnBytesMin)
	c := dialAsProxy(t, s.address(), nil)
	first, last := c.lines("/v3/watch", strings.NewReader(watchOfK)), ""
	for range 100 {
		last = c.lines("/v3/watch", strings.NewReader(watchOfK))()
	}
	expectText(t, last, "too many requests")
	expectText(t, c.put(), "code 0")
	expectText(t, first()+first(), "events")
}

// TestHTTP2WithoutGRPC: a waiting member serves probes over HTTP/2, but does not complete a gRPC client's handshake.
func TestHTTP2WithoutGRPC(t *testing.T) { simulate(t, testHTTP2WithoutGRPC) }

func testHTTP2WithoutGRPC(t *testing.T) {
	files, client := testcerts.ServerAndClient(t)
	env, _ := newEnv(t)
	clients, metrics := freeAddress(t), freeAddress(t)
	config := Config{
		Settings: settings.Settings{
			ListenClients: []string{clients}, ListenHTTP: []string{"https://" + metrics},
		},
	}
	config.Env, config.ClientTLS = env, files.Accept()
	newPorts(t, config).ServeProbes(func() error { return errors.New("it waits") })
	for address, secure := range map[string]*tls.Config{clients: nil, metrics: client.Dial("127.0.0.1")} {
		c := dialAsProxy(t, address, secure)
		expectText(t, c.get("/livez"), "ok")
		expectText(t, c.put(), "code 14")
	}
	waits, started := dialTCP(t, clients), time.Now()
	io.WriteString(waits, listener.Preface+"\x00\x00\x00\x04\x00\x00\x00\x00\x00")
	if got, _ := io.ReadAll(waits); len(got) > 0 || time.Since(started) >= time.Second {
		t.Errorf("a gRPC client got %q after %v", got, time.Since(started))
	}
}

// dialFrames starts an h2c connection that ignores the server's settings.
func dialFrames(t *testing.T, address string) *http2.Framer {
	conn := dialTCP(t, address)
	io.WriteString(conn, listener.Preface)
	c := http2.NewFramer(conn, conn)
	c.WriteSettings()
	return c
}

// startPost leaves the request's body open.
func startPost(c *http2.Framer, stream uint32, path string) {
	block := append([]byte{0x83, 0x86, 0x04, byte(len(path))}, path...) // POST, http, :path
	c.WriteHeaders(http2.HeadersFrameParam{StreamID: stream, BlockFragment: block, EndHeaders: true})
}

// nextOutcome describes the next response or reset.
func nextOutcome(c *http2.Framer) string {
	for {
		switch f, err := c.ReadFrame(); f := f.(type) {
		case nil:
			return err.Error()
		case *http2.RSTStreamFrame:
			return fmt.Sprint(f.StreamID, " ", f.ErrCode)
		case *http2.DataFrame:
			if f.StreamEnded() {
				return fmt.Sprint(f.StreamID, " served")
			}
		}
	}
}

// TestIdleHTTP2AtHTTPPorts: a proxy connects long before its first request.
func TestIdleHTTP2AtHTTPPorts(t *testing.T) {
	simulateEach(t, map[string]bool{"running": false, "waiting": true}, func(t *testing.T, waits bool) {
		config := testConfig(t)
		clients, metrics := freeAddress(t), freeAddress(t)
		config.ListenClientHTTP, config.ListenHTTP = []string{clients}, []string{metrics}
		if waits {
			newPorts(t, config).ServeProbes(func() error { return errors.New("it waits") })
		} else {
			s, err := openPublic(t, config)
			if err != nil {
				t.Fatal(err)
			}
			defer s.Close()
		}
		for _, address := range []string{clients, metrics} {
			c := dialAsProxy(t, address, nil)
			time.Sleep(2 * listener.HandshakeTimeout)
			expectText(t, c.get("/livez"), "ok")
			r := c.open("/etcdserverpb.KV/Put", http.NoBody, http.Header{"Content-Type": {"application/grpc"}})
			expectText(t, r.Header.Get("Grpc-Message"), "does not serve gRPC")
		}
	})
}

// TestDivertedStreamLimit: the request beyond the limit is rejected, and one that has ended no longer counts.
func TestDivertedStreamLimit(t *testing.T) {
	simulate(t, func(t *testing.T) {
		s := start(t, func(c *Config) { c.MaxConcurrentStreams = 2 })
		c := dialFrames(t, s.address())
		request := func(stream uint32) string {
			startPost(c, stream, "/v3/kv/range")
			c.WriteData(stream, true, []byte(`{"key":"aw=="}`))
			return nextOutcome(c)
		}
		startPost(c, 1, "/v3/kv/range")
		startPost(c, 3, "/v3/kv/range")
		expectText(t, request(5), "5 REFUSED_STREAM")
		c.WriteRSTStream(3, http2.ErrCodeCancel)
		for stream := uint32(7); stream < 200; stream += 2 {
			expectText(t, request(stream), fmt.Sprint(stream, " served"))
		}
	})
}
