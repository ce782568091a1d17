package grpcmem

import (
	"bufio"
	"context"
	"net"
	"sync"
	"time"

	"google.golang.org/grpc/peer"

	"github.com/balsa-raft/balsa/internal/memory"
)

// Conn is a connection whose frames are charged to their calls.
type Conn struct {
	net.Conn
	meter  *Meter
	shared bool // see WrapProxy

	// Owned by the goroutine that reads.
	in        *bufio.Reader
	left      int            // bytes of the current frame that grpc-go has not read
	opening   frame          // the last HEADERS; its length includes the CONTINUATION frames
	headers   memory.Account // pays for a header block of several frames
	continued bool           // it does so now

	// Owned by the goroutine that writes.
	outHeader [frameHeaderBytes]byte
	outHave   int   // bytes of outHeader
	outFrame  frame // the frame being written; its length is what is left of the payload

	mu     sync.Mutex       // also guards the calls
	calls  map[uint32]*Call // those whose streams are open; nil before the first
	closed bool
	last   undecided
	// continuing is whether headers held memory at the previous EvictIfStalled.
	continuing bool
}

// localAddr leads from the context of a call to its connection.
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
	if c.left == 0 {
		if err := c.nextFrame(); err != nil {
			return 0, err
		}
	}
	n, err := c.in.Read(b[:min(len(b), c.left)])
	c.left -= n
	return n, err
}

// headerBlockBytes is what grpc-go can hold of an unfinished header block: its bytes, and the decoded fields.
const headerBlockBytes = 4 * HeaderBytesMax

func (c *Conn) nextFrame() error {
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
	switch {
	case f.length > frameBytesMax: // grpc-go closes the connection
	case f.kind == frameData:
		whole, err := c.in.Peek(frameHeaderBytes + f.length)
		if err != nil {
			return err
		}
		if !c.arrived(f, f.unpadded(whole[frameHeaderBytes:])) {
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
	}
	c.left = frameHeaderBytes + f.length
	return nil
}

func (c *Conn) releaseHeaders() {
	c.headers.Keep(0)
	c.continued = false
}

// arrived charges a DATA frame, and reports whether grpc-go may keep it.
func (c *Conn) arrived(f frame, data []byte) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	call := c.calls[f.stream]
	return call == nil || call.arrived(f, data) // without a call grpc-go drops it by itself
}

// Write releases what the frames in b held. grpc-go has copied them into its write buffer.
func (c *Conn) Write(b []byte) (int, error) {
	c.mu.Lock()
	for rest := b; len(rest) > 0; {
		rest = c.written(rest)
	}
	c.mu.Unlock()
	return c.Conn.Write(b)
}

// written consumes b up to the end of a frame. grpc-go cuts its writes anywhere, and never pads.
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

// endStream notes that grpc-go holds nothing for a stream any more. The caller holds the mutex.
func (c *Conn) endStream(id uint32) {
	if call := c.calls[id]; call != nil {
		delete(c.calls, id)
		call.endStream()
	}
}

// register makes the connection subject to eviction. That is not done in Wrap: if the handshake of HTTP/2 fails,
// grpc-go closes only the connection below. The caller holds the mutex.
func (c *Conn) register() {
	if c.calls == nil && !c.closed {
		c.calls = map[uint32]*Call{}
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
	for id := range c.calls {
		c.endStream(id)
	}
	c.mu.Unlock()
	c.headers.Close()
	c.meter.Budget.Unregister(c)
	return c.Conn.Close()
}

// EvictIfStalled implements memory.Holder.
func (c *Conn) EvictIfStalled() string {
	c.mu.Lock()
	var held int64
	for _, call := range c.calls {
		held += call.stalled()
	}
	if c.continuing {
		held += c.headers.Used()
	}
	c.continuing = c.headers.Used() > 0
	c.mu.Unlock()
	if held < memory.StalledBytesMin {
		return ""
	}
	// Close could block: TLS writes an alert first. The next read fails, and grpc-go closes the connection.
	c.SetDeadline(time.Unix(1, 0))
	return c.RemoteAddr().String()
}
