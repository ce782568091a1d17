package server

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"google.golang.org/grpc/health/grpc_health_v1"
)

func TestSniff(t *testing.T) {
	for _, test := range []struct {
		in   string
		grpc bool
		seen string // with an early end: nothing
		err  bool
	}{
		{in: preface, grpc: true, seen: preface},
		{in: preface + "\x00\x00\x00\x04", grpc: true, seen: preface},
		{in: "GET / HTTP/1.1\r\n", seen: "G"},
		{in: "PUT / HTTP/1.1\r\n", seen: "PU"},
		{in: "PRI * HTTP/1.1\r\n", seen: "PRI * HTTP/1"},
		{in: "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n", seen: "PRI * HTTP/2.0\r\n\r\nX"},
		{in: "\x16\x03\x01\x02\x00\x01\x00", seen: "\x16"},
		{in: "\x00", seen: "\x00"},
		{in: "", err: true},
		{in: "PRI", err: true},
		{in: preface[:len(preface)-1], err: true},
	} {
		for name, r := range map[string]io.Reader{
			"bytes one by one": iotest.OneByteReader(strings.NewReader(test.in)),
			"with the end":     iotest.DataErrReader(iotest.OneByteReader(strings.NewReader(test.in))),
		} {
			seen, isGRPC, err := sniff(r)
			if isGRPC != test.grpc || string(seen) != test.seen || (err != nil) != test.err {
				t.Errorf("%q, %s: %q %v %v", test.in, name, seen, isGRPC, err)
			}
		}
		// Here everything comes at once. Whatever was read is given back, so nothing is lost.
		seen, isGRPC, err := sniff(strings.NewReader(test.in))
		if isGRPC != test.grpc || !strings.HasPrefix(test.in, string(seen)) || (err != nil) != test.err {
			t.Errorf("%q, at once: %q %v %v", test.in, seen, isGRPC, err)
		}
	}
}

func FuzzSniff(f *testing.F) {
	f.Add([]byte(preface))
	f.Add([]byte("PRI * HTTP/1.1"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, in []byte) {
		seen, isGRPC, err := sniff(iotest.OneByteReader(strings.NewReader(string(in))))
		if want := strings.HasPrefix(string(in), preface); isGRPC != want {
			t.Fatalf("%q: gRPC %v", in, isGRPC)
		}
		if err == nil && !strings.HasPrefix(string(in), string(seen)) {
			t.Fatalf("%q: gives back %q", in, seen)
		}
		if err != nil && !strings.HasPrefix(preface, string(in)) {
			t.Fatalf("%q: %v", in, err)
		}
	})
}

// TestHostileConnections: whatever some clients send, the others are answered.
func TestHostileConnections(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	var held []net.Conn
	for _, first := range []string{"", "P", "PRI * HTTP/2.0\r\n\r\n", preface, preface + "\xff\xff\xff\xff\xff\xff",
		"\x16\x03\x01\x02", "GET", "\x00\x00", preface + preface} {
		c, err := net.Dial("tcp", s.address())
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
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
	// A stop does not wait for clients that send nothing.
	begin := time.Now()
	if err := s.Close(); err != nil {
		t.Error(err)
	}
	if took := time.Since(begin); took > sniffTimeout/2 {
		t.Errorf("Close took %v", took)
	}
	for _, c := range held {
		c.SetReadDeadline(time.Now().Add(5 * time.Second))
		if _, err := io.Copy(io.Discard, c); errors.Is(err, context.DeadlineExceeded) {
			t.Error("a connection is open after Close")
		}
	}
}

// This request comes in pieces, the first of them one byte.
func TestSlowRequest(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	c, err := net.Dial("tcp", s.address())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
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

func TestHealthService(t *testing.T) {
	t.Parallel()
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
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); time.Sleep(time.Millisecond) {
		r, err := client.Check(context.Background(), &grpc_health_v1.HealthCheckRequest{})
		if err == nil && r.Status == grpc_health_v1.HealthCheckResponse_NOT_SERVING {
			break
		}
	}
	check(grpc_health_v1.HealthCheckResponse_NOT_SERVING)
}

// TestConnectionsLeaveNothing: a closed connection takes nothing of the budget.
func TestConnectionsLeaveNothing(t *testing.T) {
	t.Parallel()
	s := start(t, nil)
	for range 3 {
		c, err := net.Dial("tcp", s.address())
		if err != nil {
			t.Fatal(err)
		}
		c.Write([]byte("GET /version HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"))
		if _, err := io.Copy(io.Discard, c); err != nil {
			t.Error(err)
		}
		c.Close()
	}
	eventually(t, "the connections to be forgotten", func() bool {
		s.conns.mu.Lock()
		defer s.conns.mu.Unlock()
		return s.conns.conns.Len() == 0 && s.conns.bytes == 0 && len(s.conns.holders) == 0
	})
}

// timed is a connection that notes the deadlines of its reads.
type timed struct {
	net.Conn
	in io.Reader

	mu       sync.Mutex
	deadline time.Time
	bounded  bool // the first read had one
	reads    int
}

func (c *timed) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func (c *timed) SetDeadline(at time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = at
	return nil
}

func (c *timed) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reads++; c.reads == 1 {
		c.bounded = !c.deadline.IsZero()
	}
	return c.in.Read(b)
}

// TestOnlyTheFirstWordsAreTimed: a connection must send its first bytes soon. After that it may be silent for as
// long as it likes.
func TestOnlyTheFirstWordsAreTimed(t *testing.T) {
	t.Parallel()
	c := &timed{in: strings.NewReader(preface)}
	door := newSniffer(door{Listener: &listenerOf{}}, newStrangers(slog.Default()))
	door.sort(c)
	if !c.bounded {
		t.Error("it may be silent for ever")
	}
	if !c.deadline.IsZero() {
		t.Errorf("it breaks at %v", c.deadline)
	}
	if len(door.grpc.conns) != 1 {
		t.Error("no server has it")
	}
}

// listenerOf is a listener whose Accept returns what is in next, errors or connections.
type listenerOf struct{ next []any }

func (l *listenerOf) Accept() (net.Conn, error) {
	if len(l.next) == 0 {
		return nil, net.ErrClosed
	}
	next := l.next[0]
	l.next = l.next[1:]
	if err, ok := next.(error); ok {
		return nil, err
	}
	return next.(net.Conn), nil
}
func (l *listenerOf) Close() error   { return nil }
func (l *listenerOf) Addr() net.Addr { return &net.TCPAddr{} }

// outOfFiles is what Accept says when the process has no file descriptor left.
type outOfFiles struct{ error }

func (outOfFiles) Temporary() bool { return true }

// TestAcceptsAfterAFailure: file descriptors run out and come back.
func TestAcceptsAfterAFailure(t *testing.T) {
	t.Parallel()
	c := &timed{in: strings.NewReader(preface)}
	next := []any{outOfFiles{errors.New("too many open files")}, c}
	door := newSniffer(door{Listener: &listenerOf{next}}, newStrangers(slog.Default()))
	if err := door.serve(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("it ended with %v", err)
	}
	door.wait.Wait()
	if len(door.grpc.conns) != 1 {
		t.Error("the connection after the failure was not taken")
	}
}

// TestRefusedWithUnreadBytes: a client that is refused while it still sends reads the whole answer, and its end. If the
// member closed the connection at once, TCP would reset it.
func TestRefusedWithUnreadBytes(t *testing.T) {
	t.Parallel()
	files, _ := testCerts(t)
	clear := start(t, nil)
	web, err := listen([]string{"127.0.0.1:0"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	clear.serveHTTP(clear.http, clear.conns.guard(web[0], clear.clients))
	secure := start(t, func(c *Config) {
		c.ListenClients, c.ClientTLS = []string{"https://127.0.0.1:0"}, files.Accept()
	})
	for _, test := range []struct{ what, address, want string }{
		{"without TLS where it is needed", secure.address(), "write https://"},
		{"on the port for all", clear.address(), "HTTP/1.1 4"},
		{"on the port for HTTP", web[0].Addr().String(), "HTTP/1.1 4"},
	} {
		c, err := net.Dial("tcp", test.address)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		const body = 1 << 20
		fmt.Fprintf(c, "POST /version HTTP/1.1\r\nHost: x\r\nContent-Length: %d\r\n\r\n", body)
		c.Write(make([]byte, body/2))
		answer, err := io.ReadAll(c)
		if err != nil || !strings.Contains(string(answer), test.want) {
			t.Errorf("%s: %q %v", test.what, answer, err)
		}
	}
}
