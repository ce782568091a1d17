package h2split

import (
	"cmp"
	"net"
	"time"

	"golang.org/x/net/http2"
)

// output merges the frames of one writer into the socket.
type output struct {
	conn   *Conn
	done   <-chan struct{} // ends each wait
	isGRPC bool

	frames    assembler
	hasSocket bool
	batch     *[]byte // frames for the next flush; nil without the socket
}

// write calls handle, which may call send, for each frame that b completes. It then releases the socket.
func (o *output) write(b []byte, handle func(frame) error) error {
	err := o.frames.feed(b, handle)
	return cmp.Or(err, o.flush())
}

func (o *output) lock() error {
	if o.hasSocket {
		return nil
	}
	select {
	case o.conn.socket <- struct{}{}: // the usual case, at a fraction of the cost
	default:
		select {
		case o.conn.socket <- struct{}{}:
		case <-o.done:
			return net.ErrClosed
		}
	}
	o.hasSocket = true
	return nil
}

// flush writes the batch, and releases the socket.
func (o *output) flush() (err error) {
	if o.batch != nil {
		_, err = o.conn.Conn.Write(*o.batch)
		buffers.Put(o.batch)
		o.batch = nil
	}
	if o.hasSocket {
		o.hasSocket = false
		<-o.conn.socket
	}
	return err
}

// send adds a frame to the batch. It splits DATA, which neither server pads, because a client may widen its window only
// when that is used up.
func (o *output) send(f frame) error {
	if f.kind() != http2.FrameData {
		_, err := o.reserve(0)
		if err == nil {
			*o.batch = append(*o.batch, f...)
		}
		return err
	}
	for data := f.payload(); ; {
		n, err := o.reserve(len(data))
		if err != nil {
			return err
		}
		if n == len(data) {
			*o.batch = appendFrame(*o.batch, http2.FrameData, f.flags(), f.stream(), data)
			return nil
		}
		*o.batch, data = appendFrame(*o.batch, http2.FrameData, 0, f.stream(), data[:n]), data[n:]
	}
}

// reserve waits until it has the socket, a batch, and some of the window that is wanted. It returns how much.
func (o *output) reserve(wanted int) (int, error) {
	for {
		if err := o.lock(); err != nil {
			return 0, err
		}
		if isClosed(o.done) { // no frame may follow the reset of its stream
			return 0, net.ErrClosed
		}
		n, retry := o.tryReserve(wanted)
		if retry == nil {
			o.startBatch()
			return n, nil
		}
		if err := o.flush(); err != nil {
			return 0, err
		}
		select {
		case <-retry:
		case <-o.done:
		}
	}
}

func (o *output) startBatch() {
	if o.batch == nil {
		o.batch = buffers.Get().(*[]byte)
		*o.batch = (*o.batch)[:0]
	}
}

func (o *output) tryReserve(wanted int) (n int, retry <-chan struct{}) {
	c := o.conn
	c.mu.Lock()
	defer c.mu.Unlock()
	lacksWindow := wanted > 0 && c.window <= 0
	awaitsAck := !o.isGRPC && c.unacknowledged > 0 // net/http already uses settings that the client does not
	if lacksWindow || awaitsAck {
		if c.unblocked == nil {
			c.unblocked = make(chan struct{})
		}
		return 0, c.unblocked
	}
	n = int(min(int64(wanted), c.window))
	o.spend(n)
	return n, nil
}

// spend needs the connection's mutex.
func (o *output) spend(bytes int) {
	o.conn.window -= int64(bytes)
	if o.isGRPC {
		o.conn.grpcWindow -= int64(bytes)
	}
}

// controlBytesMax bounds the resets and acknowledgements that a client leaves unread. Then its connection is closed.
const controlBytesMax = 16 << 10

// sendControl does not wait. If Read waited for the socket, it would deadlock with a client that does the same.
func (c *Conn) sendControl(f frame) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.control) >= controlBytesMax {
		c.SetDeadline(time.Unix(1, 0)) // Close could block: TLS writes an alert first
		return
	}
	if c.control == nil {
		go c.flushControl()
	}
	c.control = append(c.control, f...)
}

func (c *Conn) flushControl() {
	out := output{conn: c, done: c.closed}
	if out.lock() != nil {
		return
	}
	c.mu.Lock()
	out.batch, c.control = new(c.control), nil
	c.mu.Unlock()
	out.flush() // after an error, Read fails too
}
