package server

import (
	"container/list"
	"context"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
)

// rejectedTimeout is how long a connection over its client's limit stays open. Meanwhile probes are served on it, and
// all other requests get the reason. gRPC clients would not show their users a reason that came in any other way.
const rejectedTimeout = 2 * time.Second

// clientListener counts its connections in the budget, and against the limit of each client.
type clientListener struct {
	net.Listener
	budget  *connBudget
	clients *clients // nil: there is no limit for each client
}

// guard returns the door with such a listener.
func (b *connBudget) guard(d door, clients *clients) door {
	d.Listener = clientListener{d.Listener, b, clients}
	return d
}

// Accept returns the next connection.
func (l clientListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	c, address := &clientConn{Conn: conn, budget: l.budget}, hostOf(conn.RemoteAddr().String())
	if s := l.clients; s != nil {
		c.client = s.get(clientName{address: address}, ofConnections)
		if limit := s.limits[ofConnections]; limit >= 0 && c.client.held[ofConnections].Load() > limit {
			c.client.held[ofConnections].Add(-1)
			c.rejected = s.refuse(c.client.name, ofConnections, limit)
		}
	}
	l.budget.admit(c, address)
	if c.rejected != nil {
		time.AfterFunc(rejectedTimeout, func() { c.Close() })
	}
	return c, nil
}

// clientConn is a connection that counts until it is closed.
type clientConn struct {
	net.Conn
	budget   *connBudget
	client   *client // nil on the metrics port
	rejected error   // not nil: the connection is over its client's limit
	once     sync.Once

	calls    atomic.Int32 // in flight
	lastCall atomic.Int64 // connBudget.now when a call last ended; zero: never

	// Guarded by the budget's mutex.
	element *list.Element // nil once the connection no longer counts
	holder  *connHolder
	opened  time.Duration // connBudget.now
	bytes   int64
	streams int
}

// Close closes the connection.
func (c *clientConn) Close() error {
	err := c.Conn.Close()
	c.once.Do(func() {
		c.budget.release(c)
		if c.client != nil && c.rejected == nil {
			c.client.held[ofConnections].Add(-1)
		}
	})
	return err
}

// CloseWrite lets a client that is refused read why: see linger.
func (c *clientConn) CloseWrite() error { return closeWrite(c.Conn) }

// RemoteAddr returns the address of the client. It leads back to c through TLS, gRPC and any other wrapper.
func (c *clientConn) RemoteAddr() net.Addr { return clientAddr{c.Conn.RemoteAddr(), c} }

type clientAddr struct {
	net.Addr
	conn *clientConn
}

// Client lets the client tracker find the connection's client without a map lookup under its mutex.
func (a clientAddr) Client() *client { return a.conn.client }

// clientConnAt returns the connection that has a remote address, or nil if no clientListener has accepted it. The
// methods below accept nil.
func clientConnAt(remote net.Addr) *clientConn {
	at, _ := remote.(clientAddr)
	return at.conn
}

// clientConnOf returns the connection of a gRPC call. It is nil for the gateway's calls.
func clientConnOf(ctx context.Context) *clientConn {
	if p, ok := peer.FromContext(ctx); ok {
		return clientConnAt(p.Addr)
	}
	return nil
}

// charge records that the connection takes more memory from now on.
func (c *clientConn) charge(bytes int64) {
	if c != nil {
		c.budget.charge(c, bytes)
	}
}

// use marks the connection as in use until unuse. Without it a connection with a watch would be evicted as idle.
func (c *clientConn) use() *clientConn {
	if c != nil {
		c.calls.Add(1)
	}
	return c
}

func (c *clientConn) unuse() {
	if c != nil {
		c.lastCall.Store(int64(c.budget.now()))
		c.calls.Add(-1)
	}
}

// rejection returns the error for calls on a connection that is over its client's limit, or nil.
func (c *clientConn) rejection() error {
	if c == nil {
		return nil
	}
	return c.rejected
}

type sniffedConnKey struct{}

// rememberConn keeps the connection for its requests.
func rememberConn(ctx context.Context, c net.Conn) context.Context {
	return context.WithValue(ctx, sniffedConnKey{}, c)
}

// withConn applies to each request what is known of its connection.
func withConn(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sniffed := r.Context().Value(sniffedConnKey{}).(*sniffedConn)
		r.TLS = sniffed.tls // net/http sets it only if it has made the handshake
		c := clientConnAt(sniffed.RemoteAddr())
		defer c.use().unuse()
		sniffed.headers.held.Store(0)
		if c != nil && r.ProtoMajor == 2 {
			if !c.budget.beginStream(c) {
				bytes := rejectedStreamBytes + headerMapBytes(r.Header)
				c.charge(bytes)
				defer afterStream(w, func() { c.charge(-bytes) })
				rejectStream(w, r)
				return
			}
			defer afterStream(w, func() { c.budget.endStream(c) })
		}
		switch err := c.rejection(); {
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

// afterStream calls f when a stream of HTTP/2 has closed. After its handler, net/http keeps the request and a goroutine
// until the client has read the response. The request's context ends before that.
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
