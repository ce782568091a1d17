package h2split

import (
	"net"
	"sync/atomic"

	"golang.org/x/net/http2"
)

// headerCopies is the memory that net/http takes for headers, as a multiple of their size.
const headerCopies = 4

// request is the connection on which net/http serves one diverted request. If requests shared one, net/http's receive
// window, stream limit and idle timeout for it would have to agree with what grpc-go has told the client.
type request struct {
	net.Conn          // net/http's end of the pipe, for reads and deadlines
	pipe     net.Conn // the other end
	conn     *Conn
	stream   uint32
	charged  int64
	done     chan struct{}
	isOpen   bool // it counts in Conn.openStreams; needs the connection's mutex

	hasStarted atomic.Bool  // net/http may have seen the request
	isReceived atomic.Bool  // the client has sent all of it
	sent       atomic.Int64 // bytes of net/http's connection window that it has not got back

	// Owned by Write.
	out                   output
	hasResponded, isReset bool
}

// divert starts the request whose headers Read has just decoded. It returns nil if it has rejected the stream.
func (c *Conn) divert(stream uint32) *request {
	r := &request{
		conn: c, stream: stream, done: make(chan struct{}),
		charged: c.config.RequestBytes + headerCopies*c.in.headers.bytes,
	}
	r.Conn, r.pipe = net.Pipe()
	r.out = output{conn: c, done: r.done}
	if !c.register(r) {
		c.sendControl(resetFrame(stream, http2.ErrCodeRefusedStream))
		return nil
	}
	c.config.Charge(r.charged)
	c.config.Serve(r)
	preface := appendSetting([]byte(http2.ClientPreface), http2.SettingHeaderTableSize, 0)
	preface = appendSetting(preface, http2.SettingEnablePush, 0)
	preface = appendSetting(preface, http2.SettingInitialWindowSize, c.in.windowBytes)
	_, err := r.pipe.Write(appendConnWindow(preface, uint31-defaultWindowBytes))
	r.hasStarted.Store(err == nil)
	return r
}

func (c *Conn) register(r *request) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastDiverted = r.stream
	isFull := c.config.StreamsMax > 0 && c.openStreams >= c.config.StreamsMax
	if c.isDraining || isFull {
		return false
	}
	if c.requests == nil {
		c.requests = map[uint32]*request{}
	}
	c.requests[r.stream], r.isOpen = r, true
	c.openStreams++
	return true
}

// releaseStream lets the client start another request.
func (r *request) releaseStream() {
	r.conn.mu.Lock()
	defer r.conn.mu.Unlock()
	if r.isOpen {
		r.isOpen = false
		r.conn.openStreams--
	}
}

// receive passes a frame to net/http, which keeps reading while its handler or its writes are blocked. A write to the
// pipe fails only if the request has ended.
func (r *request) receive(f frame) {
	switch {
	case f.kind() == http2.FrameRSTStream:
		r.end()
		return
	case f.kind() == http2.FrameWindowUpdate:
		f = append(appendConnWindow(nil, r.sent.Swap(0)), f...)
	case f.endsStream():
		r.isReceived.Store(true)
	}
	r.pipe.Write(f)
}

// Write sends net/http's frames for the stream. It ends the request after the last one.
func (r *request) Write(b []byte) (int, error) {
	err := r.out.write(b, r.send)
	switch {
	case err != nil:
		return 0, err
	case r.isReset, r.hasResponded && r.isReceived.Load():
		r.end()
	case r.hasResponded:
		r.reset(http2.ErrCodeNo) // or the stream would stay half open
	}
	return len(b), nil
}

func (r *request) send(f frame) error {
	send := r.out.send
	switch {
	case f.stream() != r.stream:
		return nil
	case f.kind() == http2.FrameHeaders:
		send = r.sendHeaders
	case f.kind() == http2.FrameData:
		r.sent.Add(int64(f.length()))
	case f.kind() == http2.FrameRSTStream:
		r.isReset = true
	}
	r.hasResponded = r.hasResponded || f.endsStream()
	err := send(f)
	if r.hasResponded || r.isReset { // after the flush, the client's next request could arrive first, and be rejected
		r.releaseStream()
	}
	return err
}

// sendHeaders takes the socket first, or grpc-go could acknowledge a smaller table ahead of the block.
func (r *request) sendHeaders(f frame) error {
	block, err := f.block()
	if err != nil {
		return err
	}
	if _, err := r.out.reserve(0); err != nil {
		return err
	}
	*r.out.batch = appendHeaders(*r.out.batch, f.flags(), r.stream, withTableSize(block, r.conn.ackedTableBytes))
	return nil
}

// Close resets the stream, unless the request has ended.
func (r *request) Close() error {
	if r.hasStarted.Load() {
		r.reset(http2.ErrCodeInternal)
	} else {
		r.reset(http2.ErrCodeRefusedStream) // the client may repeat the request
	}
	return nil
}

func (r *request) reset(code http2.ErrCode) {
	wasInFlight := r.end()
	if wasInFlight {
		r.conn.sendControl(resetFrame(r.stream, code))
	}
}

// end makes net/http cancel the handler, and close the connection. It reports whether the request was in flight.
func (r *request) end() bool {
	r.releaseStream()
	c := r.conn
	c.mu.Lock()
	isInFlight := c.requests[r.stream] == r
	delete(c.requests, r.stream)
	c.mu.Unlock()
	if isInFlight {
		close(r.done)
		r.pipe.Close()
		c.config.Charge(-r.charged)
	}
	return isInFlight
}

// LocalAddr returns that of the client's connection.
func (r *request) LocalAddr() net.Addr { return r.conn.LocalAddr() }

// RemoteAddr returns that of the client's connection.
func (r *request) RemoteAddr() net.Addr { return r.conn.RemoteAddr() }
