package instance

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/balsa-raft/balsa/internal/dev/testkit/testcerts"
	"github.com/balsa-raft/balsa/internal/server/listener"
	"google.golang.org/grpc/health/grpc_health_v1"
)

// TestHostileConnections: whatever some clients send, the others are served.
func TestHostileConnections(t *testing.T) { simulate(t, testHostileConnections) }

func testHostileConnections(t *testing.T) {
	s := start(t, nil)
	var held []net.Conn
	for _, first := range []string{"", "P", "PRI * HTTP/2.0\r\n\r\n", listener.Preface,
		listener.Preface + "\xff\xff\xff\xff\xff\xff",
		"\x16\x03\x01\x02", "GET", "\x00\x00", listener.Preface + listener.Preface} {
		c := dialTCP(t, s.address())
		if _, err := c.Write([]byte(first)); err != nil {
			t.Fatal(err)
		}
		held = append(held, c)
	}
	if got := (caller{t, s.conn}).call("Put", `key:"a"`); !strings.HasPrefix(got, "header:") {
		t.Errorf("gRPC: %s", got)
	}
	if code, _ := httpGet(t, s, "/health"); code != 200 {
		t.Errorf("HTTP: %d", code)
	}
	synctest.Wait() // Close does not wait for a connection whose first bytes are still unread
	// A shutdown waits for silent clients only as long as for calls in flight.
	started := time.Now()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(started); took != closeGrace {
		t.Errorf("Close took %v", took)
	}
	for _, c := range held {
		c.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, os.ErrDeadlineExceeded) {
			t.Error("a connection is open after Close")
		}
	}
}

// This request comes in pieces, the first of them one byte.
func TestSlowRequest(t *testing.T) { simulate(t, testSlowRequest) }

func testSlowRequest(t *testing.T) {
	s := start(t, nil)
	c := dialTCP(t, s.address())
	for _, piece := range []string{"P", "RI", "NT /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"} {
		if _, err := c.Write([]byte(piece)); err != nil {
			t.Fatal(err)
		}
	}
	r, err := http.ReadResponse(bufio.NewReader(c), nil)
	if err != nil {
		t.Fatal(err)
	}
	r.Body.Close()
	if r.StatusCode != http.StatusMethodNotAllowed {
		t.Errorf("%s", r.Status)
	}
}

func TestHealthService(t *testing.T) { simulate(t, testHealthService) }

func testHealthService(t *testing.T) {
	s := start(t, nil)
	client := grpc_health_v1.NewHealthClient(s.conn)
	check := func(want grpc_health_v1.HealthCheckResponse_ServingStatus) {
		t.Helper()
		r, err := client.Check(context.Background(), &grpc_health_v1.HealthCheckRequest{})
		if err != nil || r.Status != want {
			t.Errorf("%v %v, want %v", r, err, want)
		}
	}
	check(grpc_health_v1.HealthCheckResponse_SERVING)
	s.node.Close()
	for deadline := time.Now().Add(testTimeout); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		r, err := client.Check(context.Background(), &grpc_health_v1.HealthCheckRequest{})
		if err == nil && r.Status == grpc_health_v1.HealthCheckResponse_NOT_SERVING {
			break
		}
	}
	check(grpc_health_v1.HealthCheckResponse_NOT_SERVING)
}

// TestConnectionsLeaveNothing: a closed connection releases its whole share of the budget.
func TestConnectionsLeaveNothing(t *testing.T) { simulate(t, testConnectionsLeaveNothing) }

func testConnectionsLeaveNothing(t *testing.T) {
	s := start(t, nil)
	for range 3 {
		c := dialTCP(t, s.address())
		c.Write([]byte("GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"))
		if _, err := io.Copy(io.Discard, c); err != nil {
			t.Error(err)
		}
		c.Close()
	}
	eventually(t, "the connections to be released", func() bool {
		open, _ := s.Conns.Stats()
		bytes, _, addresses := s.Conns.Usage()
		return open == 0 && bytes == 0 && addresses == 0
	})
}

// TestRejectedWithUnreadBytes: a client that is rejected while it is still sending reads the whole response, and then
// EOF. If the member closed the connection at once, TCP would reset it.
func TestRejectedWithUnreadBytes(t *testing.T) {
	t.Parallel()
	files, _ := testcerts.ServerAndClient(t)
	clear := start(t, nil)
	web, err := listener.Listen(clear.config.Env.Listen, []string{"127.0.0.1:0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	clear.serveHTTP(clear.http, clear.Conns.Guard(web[0], clear.Clients))
	secure := start(t, func(c *Config) {
		c.ListenClients, c.ClientTLS = []string{"https://127.0.0.1:0"}, files.Accept()
	})
	for _, test := range []struct{ what, address, want string }{
		{"without TLS where it is needed", secure.address(), "write https://"},
		{"on the port for all", clear.address(), "HTTP/1.1 4"},
		{"on the port for HTTP", web[0].Addr().String(), "HTTP/1.1 4"},
	} {
		c := dialTCP(t, test.address)
		const body = 1 << 20
		fmt.Fprintf(c, "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", body)
		c.Write(make([]byte, body/2))
		response, err := io.ReadAll(c)
		if err != nil || !strings.Contains(string(response), test.want) {
			t.Errorf("%s: %q %v", test.what, response, err)
		}
	}
}
