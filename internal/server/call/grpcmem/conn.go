package grpcmem

import (
	"bufio"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/budget"
)

// Conn is a connection whose frames are charged to their calls.
type Conn struct {
	net.Conn
	meter     *Meter
	shared    bool // see WrapProxy
	isGateway bool // see WrapGateway

	// Owned by the goroutine that reads.
	in        *bufio.Reader
	remaining int            // bytes of the current frame that grpc-go has not read
	opening   frame          // the last HEADERS; its length includes the CONTINUATION frames
	headers   budget.Account // charged for a header block of several frames
	continued bool           // such a block is being read
	receiver  *Call          // the call that received the current frame

	uploaded atomic.Int64 // the bytes that admitted writes have received; on a slow link they take turns

	writing atomic.Bool    // a write to the socket is in progress
	control budget.Account // charged for the control frames that arrive meanwhile

	// Owned by the goroutine that writes.
	outHeader [frameHeaderBytes]byte
	outHave   int   // bytes in outHeader
	outFrame  frame // the frame being written; its length is what is left of the payload

	mu     sync.Mutex       // also guards the calls
	calls  map[uint32]*Call // those whose streams are open; nil before the first
	closed bool
	last   undecided
	window window
	// continuing is whether headers or control held memory at the previous EvictIfStalled.
	continuing bool
}

// localAddr lets ConnOf find the connection from a call's context.
type localAddr struct {
	net.Addr
	conn *Conn
}

// LocalAddr implements net.Conn.
func (c *Conn) LocalAddr() net.Addr { return localAddr{c.Conn.LocalAddr(), c} }

// ConnOf returns the connection of the context that a tap handle is given.
func ConnOf(ctx context.Context) *Conn {
	p, _ := peer.FromContext(ctx)
	return p.LocalAddr.(localAddr).conn
}

// Read never returns bytes of two frames, so each frame is charged after grpc-go has handled the one before it.
func (c *Conn) Read(b []byte) (int, error) {
	if c.remaining == 0 {
		if err := c.nextFrame(); err != nil {
			return 0, err
		}
	}
	n, err := c.in.Read(b[:min(len(b), c.remaining)])
	c.remaining -= n
	return n, err
}

// headerBlockBytes is what grpc-go can hold of an unfinished header block: its bytes, and the decoded fields.
const headerBlockBytes = 4 * HeaderBytesMax

func (c *Conn) nextFrame() error {
	if c.receiver != nil { // grpc-go has the frame only now: waking the handler earlier would make it block again
		c.mu.Lock()
		c.receiver.signal()
		c.receiver = nil
		c.mu.Unlock()
	}
	header, err := c.in.Peek(frameHeaderBytes)
	if err != nil {
		return err
	}
	f := parseFrame(header)
	if f.kind == frameContinuation {
		c.opening.length += f.length
	} else if c.continued {
		c.releaseHeaders()
	}
	if f.kind != frameData && f.kind != frameHeaders && f.kind != frameContinuation && !c.shared {
		if err := c.chargeControl(f); err != nil {
			return err
		}
	}
	switch {
	case f.length > frameBytesMax: // grpc-go closes the connection
	case f.kind == frameData:
		whole, err := c.in.Peek(frameHeaderBytes + f.length)
		if err != nil {
			return err
		}
		if !c.onData(f, f.unpadded(whole[frameHeaderBytes:])) {
			discard(whole)
		}
	case f.kind == frameHeaders:
		if err := c.awaitDecision(f.stream); err != nil {
			return err
		}
		c.opening = f
		if c.continued = f.flags&flagEndHeaders == 0 && !c.shared; c.continued {
			c.mu.Lock()
			c.register()
			c.mu.Unlock()
			if err := c.headers.Await(context.Background(), headerBlockBytes); err != nil {
				return err
			}
		}
	case f.kind == frameContinuation && f.flags&flagEndHeaders != 0:
		// Once the frame is here, grpc-go decodes the block without waiting for the client.
		if _, err := c.in.Peek(frameHeaderBytes + f.length); err != nil {
			return err
		}
		c.releaseHeaders()
	case f.kind == frameReset:
		c.mu.Lock()
		c.endStream(f.stream)
		c.mu.Unlock()
	case f.kind == frameSettings && !c.isGateway: // from here on, grpc-go is certain to call Close
		c.mu.Lock()
		if c.window.state == windowFixed && !c.closed {
			c.window.state = windowNew
		}
		c.mu.Unlock()
	}
	c.remaining = frameHeaderBytes + f.length
	return nil
}

// controlFrameBytes is what a control frame takes in the queue of grpc-go's writer, besides its payload.
const controlFrameBytes = 128

// chargeControl charges the control frames of a client that does not read. grpc-go queues ten thousand of them, which
// is megabytes per connection. Pausing reads instead would deadlock with net/http's client, which stops reading while
// its write blocks.
func (c *Conn) chargeControl(f frame) error {
	if !c.writing.Load() {
		return nil
	}
	bytes := int64(controlFrameBytes + 2*f.length)
	if c.control.Used() < allowanceBytes {
		c.control.Force(bytes) // a window update must not close an ordinary connection
	} else if err := c.control.Take(bytes); err != nil {
		return err
	}
	if !c.writing.Load() { // Write may have released the account before this charge
		c.control.Keep(0)
	}
	return nil
}

func (c *Conn) releaseHeaders() {
	c.headers.Keep(0)
	c.continued = false
}

// onData charges a DATA frame, and reports whether grpc-go may keep it.
func (c *Conn) onData(f frame, data []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.calls[f.stream]
	return call == nil || call.onData(f, data) // grpc-go drops a frame that has no call
}

// Write releases the memory that the frames in b held. grpc-go has copied them into its write buffer.
func (c *Conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	var own []byte
	ownAt := -1
	for rest := b; ; rest = c.written(rest) {
		if ownAt < 0 && c.outHave == 0 && !c.outFrame.isContinued() {
			own, ownAt = c.windowFrames(), len(b)-len(rest)
		}
		if len(rest) == 0 {
			break
		}
	}
	c.mu.Unlock()
	c.writing.Store(true)
	n, err := c.writeWith(b, own, ownAt)
	c.writing.Store(false)
	c.control.Keep(0)
	return n, err
}

// written consumes b up to the end of a frame. grpc-go may split its writes at any byte, and never pads.
func (c *Conn) written(b []byte) []byte {
	f := &c.outFrame
	if c.outHave < frameHeaderBytes {
		n := copy(c.outHeader[c.outHave:], b)
		if c.outHave, b = c.outHave+n, b[n:]; c.outHave < frameHeaderBytes {
			return b
		}
		*f = parseFrame(c.outHeader[:])
		if f.kind == frameReset || f.kind == frameHeaders && f.flags&flagEndStream != 0 {
			c.endStream(f.stream)
			c.endWritten(*f)
		} else if f.kind == frameGoAway {
			c.last.noWait = true
			c.last.decide()
		}
	}
	n := min(f.length, len(b))
	if f.kind == frameData {
		if call := c.calls[f.stream]; call != nil {
			call.written(b[:n])
		}
	}
	if f.length -= n; f.length == 0 {
		c.outHave = 0
	}
	return b[n:]
}

// endStream records that grpc-go no longer holds anything for a stream. The caller holds the mutex.
func (c *Conn) endStream(id uint32) {
	if call := c.calls[id]; call != nil {
		delete(c.calls, id)
		call.endStream()
	}
}

// register makes the connection subject to eviction. Wrap cannot do that: if the HTTP/2 handshake fails, grpc-go closes
// only the underlying connection. The caller holds the mutex.
func (c *Conn) register() {
	if c.calls == nil && !c.closed {
		c.calls = map[uint32]*Call{}
		c.meter.conns.Store(c, nil)
		if !c.shared {
			c.meter.Budget.Register(c)
		}
	}
}

// Close ends the streams of all calls.
func (c *Conn) Close() error {
	c.mu.Lock()
	c.closed = true
	c.last.decide()
	c.setWindowState(windowFixed)
	for id := range c.calls {
		c.endStream(id)
	}
	c.mu.Unlock()
	c.headers.Close()
	c.control.Close()
	c.meter.Budget.Unregister(c)
	c.meter.conns.Delete(c)
	return c.Conn.Close()
}

// EvictIfStalled implements memory.Holder.
func (c *Conn) EvictIfStalled() string {
	c.mu.Lock()
	var held, moved int64 // totals over all calls, which take turns on a slow link
	for _, call := range c.calls {
		h, m := call.checkWaiting()
		held, moved = held+h, moved+m
	}
	if c.continuing {
		held += c.headers.Used() + c.control.Used()
	}
	c.continuing = c.headers.Used()+c.control.Used() > 0
	c.mu.Unlock()
	if held < budget.StalledBytesMin || !budget.Stalled(held, moved) {
		return ""
	}
	// Close could block: TLS writes an alert first. The next read fails, and grpc-go closes the connection.
	c.SetDeadline(time.Unix(1, 0))
	return c.RemoteAddr().String()
}
