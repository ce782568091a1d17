package listener

import (
	"context"
	"io"
	"maps"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/test/bufconn"

	"github.com/balsa-raft/balsa/internal/server/call/grpcmem"
)

// A TLS client that offers both h2 and http/1.1 may be curl, a browser, a gRPC client, or a proxy that sends both kinds
// of requests on one connection. As in etcd, it gets HTTP/2, and each request is routed by its content type. net/http
// serves the connection, and relays the gRPC calls. Clients that offer only h2, as most gRPC clients do, are served by
// the gRPC server, and package h2split diverts their other requests.

const (
	// http2StreamsMax bounds the concurrent requests on such a connection.
	http2StreamsMax = 1000
	// http2WindowBytes is how much of a request or a response is buffered before it is read. Package h2split
	// needs the same window as gRPC's.
	http2WindowBytes = grpcmem.StreamWindowBytes
	// http2FrameBytes is the smallest frame size that HTTP/2 allows. A connection keeps a buffer for its largest frame.
	http2FrameBytes = 16 << 10
)

// onlyHTTP2 selects HTTP/2 without net/http's own TLS handshake.
func onlyHTTP2() *http.Protocols {
	p := new(http.Protocols)
	p.SetUnencryptedHTTP2(true)
	return p
}

// isGRPC reports whether a request is a gRPC call. Browser requests, which have an Origin header, never are: gRPC does
// not check origins, so any site could act as the user of the browser's client certificate.
func isGRPC(r *http.Request) bool {
	return strings.HasPrefix(r.Header.Get("Content-Type"), "application/grpc") && r.Header.Get("Origin") == ""
}

// grpcRelay is a reverse proxy from one client connection to the gRPC server, over an in-memory connection. The calls
// thus pass through gRPC's own transport, with all its limits, and have the client's address and certificate.
type grpcRelay struct {
	from *sniffedConn
	to   *Queue // nil at a port without gRPC

	transport *http.Transport
	charged   sync.Once
	closed    context.Context
	close     context.CancelFunc
}

// newGRPCRelay returns a relay that connects at its first call. It uses a Transport because net/http keeps the buffers
// of a closed http.ClientConn for five seconds, where no budget counts them.
func newGRPCRelay(from *sniffedConn, to *Queue) *grpcRelay {
	g := &grpcRelay{from: from, to: to}
	g.closed, g.close = context.WithCancel(context.Background())
	g.transport = &http.Transport{
		DialContext: g.dial, Protocols: onlyHTTP2(), DisableCompression: true, MaxConnsPerHost: 1,
		HTTP2: &http.HTTP2Config{
			StrictMaxConcurrentRequests: true,
			MaxReadFrameSize:            http2FrameBytes, MaxReceiveBufferPerStream: http2WindowBytes,
		},
	}
	return g
}

// ServeHTTP relays one call.
func (g *grpcRelay) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if g.to == nil {
		writeGRPCStatus(w, "", codes.Unavailable, errNoGRPC.Error())
		return
	}
	call := r.Clone(r.Context())
	call.URL.Scheme, call.URL.Host, call.RequestURI = "http", "relay", ""
	response, err := g.transport.RoundTrip(call)
	if err != nil {
		writeGRPCStatus(w, "", codes.Unavailable, relayInterrupted)
		return
	}
	defer response.Body.Close()
	maps.Copy(w.Header(), response.Header)
	w.WriteHeader(response.StatusCode)
	if response.Header.Get("Grpc-Status") != "" {
		return // a response without messages must be a single frame, so it is not flushed
	}
	out := flushingWriter{w}
	out.Write(nil)
	if _, err := io.CopyBuffer(out, response.Body, make([]byte, http2FrameBytes)); err != nil {
		writeGRPCStatus(w, http.TrailerPrefix, codes.Unavailable, relayInterrupted)
		return
	}
	for name, values := range response.Trailer {
		w.Header()[http.TrailerPrefix+name] = values
	}
}

// dial gives the gRPC server one end of a new connection, and returns the other. Both ends write before they read, so
// a net.Pipe, which has no buffer, would deadlock.
func (g *grpcRelay) dial(context.Context, string, string) (net.Conn, error) {
	g.charged.Do(func() { clientConnAt(g.from.RemoteAddr()).charge(relayConnBytes) })
	l := bufconn.Listen(http2FrameBytes)
	go func() {
		if far, err := l.Accept(); err == nil {
			context.AfterFunc(g.closed, func() { far.Close() })
			g.to.Push(&sniffedConn{replayConn: replayConn{Conn: relayedConn{far, g.from}}, tls: g.from.tls})
		}
	}()
	return l.Dial()
}

// relayedConn is the gRPC server's end of a relay. It has the addresses of the client's connection.
type relayedConn struct {
	net.Conn
	from net.Conn
}

func (c relayedConn) LocalAddr() net.Addr  { return c.from.LocalAddr() }
func (c relayedConn) RemoteAddr() net.Addr { return c.from.RemoteAddr() }

// fromRelay reports whether a connection to the gRPC server comes from a relay.
func fromRelay(c net.Conn) bool {
	sniffed, ok := c.(*sniffedConn)
	if ok {
		_, ok = sniffed.Conn.(relayedConn)
	}
	return ok
}

// flushingWriter sends each write at once: a watch must not wait for its next event.
type flushingWriter struct{ w http.ResponseWriter }

func (f flushingWriter) Write(b []byte) (int, error) {
	n, err := f.w.Write(b)
	if err == nil {
		err = http.NewResponseController(f.w).Flush()
	}
	return n, err
}

// writeGRPCStatus ends a call with an error: in the headers, or with http.TrailerPrefix in the trailers.
func writeGRPCStatus(w http.ResponseWriter, prefix string, code codes.Code, message string) {
	w.Header().Set("Content-Type", "application/grpc")
	w.Header().Set(prefix+"Grpc-Status", strconv.Itoa(int(code)))
	w.Header().Set(prefix+"Grpc-Message", message)
}

// rejectStream responds to a request for which ConnBudget.startStream has no memory.
func rejectStream(w http.ResponseWriter, r *http.Request) {
	text := rpctypes.ErrorDesc(rpctypes.ErrGRPCRequestTooManyRequests) +
		": concurrent HTTP/2 requests have reached their memory limit: send fewer at once, or raise --memory"
	if isGRPC(r) {
		writeGRPCStatus(w, "", codes.ResourceExhausted, text)
		return
	}
	http.Error(w, text, http.StatusTooManyRequests)
}

const relayInterrupted = "balsa: the call was interrupted; a write may or may not have been applied"
