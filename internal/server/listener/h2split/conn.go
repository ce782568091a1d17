// Package h2split lets one HTTP/2 connection carry both gRPC calls and other requests, as a proxy's connections do.
//
// grpc-go's transport rejects all but gRPC, and gRPC through net/http is much slower. Nothing in the handshake says
// what a client will send. So grpc-go gets the connection, and a Conn below it diverts each other request to net/http,
// on an in-memory HTTP/2 connection of its own. These servers share the state of one connection:
//
//	Settings, GOAWAY  grpc-go's. Conn raises the last stream in a GOAWAY, and drops net/http's frames for stream 0.
//	Request headers   Conn and grpc-go both decode every block, so their HPACK tables follow the client's.
//	Response headers  Only grpc-go uses the dynamic table.
//	Receive window    grpc-go gets a copy of diverted DATA frames. It drops them, and returns their window.
//	Send window       Each server believes that it has all of it. Conn holds DATA back until it fits.
//
// Until the first request is diverted, grpc-go's writes reach the socket unchanged and without a copy.
package h2split

import (
	"maps"
	"net"
	"slices"
	"sync"
)

// Config connects a Conn to the HTTP server and to the memory budget.
type Config struct {
	// Serve passes the connection of one request to net/http, or closes it. The server's receive window for a stream
	// must be no smaller than grpc-go's, which must be static.
	Serve func(net.Conn)
	// Charge adds to the memory that the connection holds. A negative number releases it.
	Charge func(bytes int64)
	// RequestBytes is charged for the connection of each diverted request.
	RequestBytes int64
	// StreamsMax bounds the diverted requests in flight, apart from gRPC calls. With 0, only the memory budget does.
	StreamsMax uint32
	// AllowsPings exempts the client from grpc-go's limit on pings. A diverted request does so too, since grpc-go takes
	// a connection without calls for idle.
	AllowsPings bool
}

// Conn is the connection for grpc-go. One goroutine may read, and one may write.
type Conn struct {
	net.Conn
	config Config
	in     input         // owned by Read
	cursor cursor        // owned by Write
	out    output        // owned by Write
	socket chan struct{} // the lock for writes to Conn; never released within a frame or a header block
	closed chan struct{}
	// ackedTableBytes is tableBytes as grpc-go has acknowledged it. It needs the socket.
	ackedTableBytes uint32

	mu             sync.Mutex
	requests       map[uint32]*request // the diverted ones in flight, by stream
	openStreams    uint32              // those of them that count toward StreamsMax
	lastDiverted   uint32              // 0 while the connection has had only gRPC calls
	isDraining     bool                // grpc-go has sent GOAWAY, or has closed the connection
	hasResponded   bool                // grpc-go has sent HEADERS or DATA since the last ping
	tableBytes     uint32              // the client's HPACK table; it only shrinks, as grpc-go's does
	window         int64               // the client's window for the connection
	grpcWindow     int64               // the same as grpc-go counts it; never smaller
	unacknowledged int                 // SETTINGS frames of the client
	unblocked      chan struct{}       // closed when one of these changes; nil if no writer waits
	control        []byte              // Conn's own frames, which wait for the socket
}

// New wraps a connection whose client preface has been read, up to the SETTINGS frame.
func New(conn net.Conn, config Config) *Conn {
	c := &Conn{
		Conn: conn, config: config, socket: make(chan struct{}, 1), closed: make(chan struct{}),
		window: defaultWindowBytes, grpcWindow: defaultWindowBytes,
		tableBytes: defaultTableBytes, ackedTableBytes: defaultTableBytes,
	}
	c.in.init(c)
	c.socket <- struct{}{} // grpc-go's SETTINGS must be the first frame
	c.out = output{conn: c, done: c.closed, isGRPC: true, hasSocket: true}
	return c
}

// Close also ends the diverted requests.
func (c *Conn) Close() error {
	c.mu.Lock()
	if !isClosed(c.closed) {
		close(c.closed)
	}
	c.isDraining = true
	c.mu.Unlock()
	for _, r := range c.allRequests() {
		r.end()
	}
	return c.Conn.Close()
}

func isClosed(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func (c *Conn) allRequests() []*request {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Values(c.requests))
}

// requestOf returns nil unless the stream is a diverted request in flight.
func (c *Conn) requestOf(stream uint32) *request {
	if stream > c.lastDiverted { // only Read calls this, and only Read writes the field
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.requests[stream]
}

// wakeWriters needs the mutex.
func (c *Conn) wakeWriters() {
	if c.unblocked != nil {
		close(c.unblocked)
		c.unblocked = nil
	}
}
