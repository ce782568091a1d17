package listener

import (
	"crypto/tls"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func TestSniff(t *testing.T) {
	for _, test := range []struct {
		in   string
		grpc bool
		seen string // empty if the input ends early
		err  bool
	}{
		{in: Preface, grpc: true, seen: Preface},
		{in: Preface + "\x00\x00\x00\x04", grpc: true, seen: Preface},
		{in: "GET / HTTP/1.1\r\n", seen: "G"},
		{in: "PUT / HTTP/1.1\r\n", seen: "PU"},
		{in: "PRI * HTTP/1.1\r\n", seen: "PRI * HTTP/1"},
		{in: "PRI * HTTP/2.0\r\n\r\nXX\r\n\r\n", seen: "PRI * HTTP/2.0\r\n\r\nX"},
		{in: "\x16\x03\x01\x02\x00\x01\x00", seen: "\x16"},
		{in: "\x00", seen: "\x00"},
		{in: "", err: true},
		{in: "PRI", err: true},
		{in: Preface[:len(Preface)-1], err: true},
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
		// Here all bytes arrive at once. Whatever was read is returned, so nothing is lost.
		seen, isGRPC, err := sniff(strings.NewReader(test.in))
		if isGRPC != test.grpc || !strings.HasPrefix(test.in, string(seen)) || (err != nil) != test.err {
			t.Errorf("%q, at once: %q %v %v", test.in, seen, isGRPC, err)
		}
	}
}

func FuzzSniff(f *testing.F) {
	f.Add([]byte(Preface))
	f.Add([]byte("PRI * HTTP/1.1"))
	f.Add([]byte("GET / HTTP/1.1\r\n\r\n"))
	f.Fuzz(func(t *testing.T, in []byte) {
		seen, isGRPC, err := sniff(iotest.OneByteReader(strings.NewReader(string(in))))
		if want := strings.HasPrefix(string(in), Preface); isGRPC != want {
			t.Fatalf("%q: gRPC %v", in, isGRPC)
		}
		if err == nil && !strings.HasPrefix(string(in), string(seen)) {
			t.Fatalf("%q: gives back %q", in, seen)
		}
		if err != nil && !strings.HasPrefix(Preface, string(in)) {
			t.Fatalf("%q: %v", in, err)
		}
	})
}

// deadlineConn is a connection that records its read deadlines.
type deadlineConn struct {
	net.Conn
	in io.Reader

	mu       sync.Mutex
	deadline time.Time
	bounded  bool // the first read had a deadline
	reads    int
}

func (c *deadlineConn) RemoteAddr() net.Addr { return &net.TCPAddr{} }

func (c *deadlineConn) SetDeadline(at time.Time) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.deadline = at
	return nil
}

func (c *deadlineConn) Read(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.reads++; c.reads == 1 {
		c.bounded = !c.deadline.IsZero()
	}
	return c.in.Read(b)
}

// TestOnlyTheFirstWordsAreTimed: a connection must send its first bytes soon. After that it may be idle indefinitely.
func TestOnlyTheFirstWordsAreTimed(t *testing.T) {
	t.Parallel()
	c := &deadlineConn{in: strings.NewReader(Preface)}
	mux := NewMux(Listener{Listener: &scriptedListener{}}, NewRejections(slog.Default()))
	mux.route(c)
	if !c.bounded {
		t.Error("the first read has no deadline")
	}
	if !c.deadline.IsZero() {
		t.Errorf("the connection still has the deadline %v", c.deadline)
	}
	if len(mux.GRPC.conns) != 1 {
		t.Error("the connection was not routed to the gRPC server")
	}
}

// TestCloseDoesNotWaitForClients: neither the handshake's deadline nor that of linger may delay it.
func TestCloseDoesNotWaitForClients(t *testing.T) {
	for _, isClosedFirst := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			server, client := net.Pipe()
			defer client.Close()
			mux := NewMux(Listener{Listener: &scriptedListener{}, TLS: &tls.Config{}}, NewRejections(slog.Default()))
			if isClosedFirst {
				mux.cancel()
			}
			mux.start(func() { mux.route(halfClosable{server}) })
			go client.Write([]byte{tlsHandshakeByte})
			synctest.Wait()
			start := time.Now()
			if mux.Close(); time.Since(start) > 0 {
				t.Errorf("Close took %v", time.Since(start))
			}
		})
	}
}

type halfClosable struct{ net.Conn }

func (halfClosable) CloseWrite() error { return nil }

// scriptedListener is a listener whose Accept returns the errors and connections in next.
type scriptedListener struct{ next []any }

func (l *scriptedListener) Accept() (net.Conn, error) {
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
func (l *scriptedListener) Close() error   { return nil }
func (l *scriptedListener) Addr() net.Addr { return &net.TCPAddr{} }

// outOfFiles is the error of Accept when the process has no file descriptor left.
type outOfFiles struct{ error }

func (outOfFiles) Temporary() bool { return true }

// TestAcceptsAfterAFailure: the accept loop survives running out of file descriptors.
func TestAcceptsAfterAFailure(t *testing.T) {
	t.Parallel()
	c := &deadlineConn{in: strings.NewReader(Preface)}
	next := []any{outOfFiles{errors.New("too many open files")}, c}
	door := NewMux(Listener{Listener: &scriptedListener{next}}, NewRejections(slog.Default()))
	if err := door.Serve(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("it ended with %v", err)
	}
	door.wait.Wait()
	if len(door.GRPC.conns) != 1 {
		t.Error("the connection after the failure was not accepted")
	}
}
