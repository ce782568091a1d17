package listener

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/balsa-raft/balsa/internal/network/rawsock"
	"github.com/balsa-raft/balsa/internal/server/admit"
	"github.com/balsa-raft/balsa/internal/server/call/rpcinfo"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// rejectedTimeout is how long a connection over its client's limit stays open. Meanwhile it serves probes, and rejects
// all other requests with the reason. That is the only way to make gRPC clients show the reason.
const rejectedTimeout = 2 * time.Second

// clientListener counts its connections in the budget, and against the limit of each client.
type clientListener struct {
	net.Listener
	budget  *ConnBudget
	clients *admit.Tracker // nil disables the per-client limit
}

// Guard returns d with its connections counted in the budget and, unless clients is nil, against the client's limit.
func (b *ConnBudget) Guard(d Listener, clients *admit.Tracker) Listener {
	d.Listener = clientListener{d.Listener, b, clients}
	return d
}

// Accept returns the next connection.
func (l clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c, address := &clientConn{Conn: rawsock.Wrap(conn), budget: l.budget}, rpcinfo.HostOf(conn.RemoteAddr().String())
	if s := l.clients; s != nil {
		c.client = s.Get(admit.ClientName{Address: address}, admit.Connections)
		if limit := s.Limits[admit.Connections]; limit >= 0 &&
			c.client.Held[admit.Connections].Load() > limit {
			c.client.Held[admit.Connections].Add(-1)
			c.rejected = s.Reject(c.client.Name, admit.Connections, limit)
		}
	}
	l.budget.admit(c, address)
	if c.rejected != nil {
		time.AfterFunc(rejectedTimeout, func() { c.Close() })
	}
	return c, nil
}

// clientConn is a connection that counts against the limits until it is closed.
type clientConn struct {
	net.Conn
	budget   *ConnBudget
	client   *admit.Client // nil on the metrics port
	rejected error         // set if the connection is over its client's limit
	once     sync.Once

	calls    atomic.Int32 // in flight
	lastCall atomic.Int64 // ConnBudget.now when a call last ended, or 0 if none has

	// Guarded by the budget's mutex.
	element *list.Element // nil once the connection no longer counts
	holder  *connHolder
	opened  time.Duration // ConnBudget.now
	bytes   int64
	streams int
}

// Close closes the connection.
func (c *clientConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.budget.release(c)
		if c.client != nil && c.rejected == nil {
			c.client.Held[admit.Connections].Add(-1)
		}
	})
	return err
}

// CloseWrite lets a rejected client read the reason: see linger.
func (c *clientConn) CloseWrite() error { return closeWrite(c.Conn) }

// RemoteAddr returns the client's address. It points back to c, even through TLS, gRPC and other wrappers.
func (c *clientConn) RemoteAddr() net.Addr { return clientAddr{c.Conn.RemoteAddr(), c} }

type clientAddr struct {
	net.Addr
	conn *clientConn
}

var _ admit.Addr = clientAddr{}

// Client lets the client tracker find the connection's client without a map lookup under its mutex.
func (a clientAddr) Client() *admit.Client { return a.conn.client }

// clientConnAt returns the connection that has a remote address, or nil if no clientListener has accepted it. The
// methods below accept nil.
func clientConnAt(remote net.Addr) *clientConn {
	at, _ := remote.(clientAddr)
	return at.conn
}

// SocketAddr returns a client's address as the socket has it.
func SocketAddr(remote net.Addr) net.Addr {
	if at, ok := remote.(clientAddr); ok {
		return at.Addr
	}
	return remote
}

// ConnOf returns the connection of a gRPC call. It is nil for the gateway's calls.
func ConnOf(ctx context.Context) *clientConn {
	if p, ok := peer.FromContext(ctx); ok {
		return clientConnAt(p.Addr)
	}
	return nil
}

// charge adds bytes to the memory that is charged to the connection.
func (c *clientConn) charge(bytes int64) {
	if c != nil {
		c.budget.charge(c, bytes)
	}
}

// Use marks the connection as in use until Unuse. Without it a connection with a watch would be evicted as idle.
func (c *clientConn) Use() *clientConn {
	if c != nil {
		c.calls.Add(1)
	}
	return c
}

func (c *clientConn) Unuse() {
	if c != nil {
		c.lastCall.Store(int64(c.budget.now()))
		c.calls.Add(-1)
	}
}

// Rejection returns the error for calls on a connection that is over its client's limit, or nil.
func (c *clientConn) Rejection() error {
	if c == nil {
		return nil
	}
	return c.rejected
}

type SniffedConnKey struct{}

// RememberConn stores the connection in the context of its requests.
func RememberConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, SniffedConnKey{}, c)
}

// withConn applies the connection's TLS state and limits to each request.
func withConn(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sniffed := r.Context().Value(SniffedConnKey{}).(*sniffedConn)
		r.TLS = sniffed.tls // net/http sets it only if it did the handshake itself
		c := clientConnAt(sniffed.RemoteAddr())
		defer c.Use().Unuse()
		sniffed.headers.held.Store(0)
		if c != nil && r.ProtoMajor == 2 {
			if !c.budget.startStream(c) {
				bytes := RejectedStreamBytes + headerMapBytes(r.Header)
				c.charge(bytes)
				defer afterStream(w, func() { c.charge(-bytes) })
				rejectStream(w, r)
				return
			}
			defer afterStream(w, func() { c.budget.endStream(c) })
		}
		switch err := c.Rejection(); {
		case sniffed.relay != nil && isGRPC(r):
			sniffed.relay.ServeHTTP(w, r)
		case err != nil && !isProbe(r.URL.Path):
			w.Header().Set("Connection", "close")
			http.Error(w, status.Convert(err).Message(), http.StatusTooManyRequests)
		default:
			h.ServeHTTP(w, r)
		}
	})
}

// afterStream calls f when an HTTP/2 stream has closed. After the handler returns, net/http keeps the request and a
// goroutine until the client has read the response. The request's context is canceled before that.
func afterStream(w http.ResponseWriter, f func()) {
	//lint:ignore SA1019 nothing else reports the end of the stream
	closed := w.(http.CloseNotifier).CloseNotify()
	go func() {
		<-closed
		f()
	}()
}

func isProbe(path string) bool {
	first, _, _ := strings.Cut(strings.TrimPrefix(path, "/"), "/")
	return first == "health" || first == "livez" || first == "readyz"
}
