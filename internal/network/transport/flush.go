package transport

import (
	"net"
	"time"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
	"github.com/balsa-raft/balsa/raft"
)

// Queued packets leave an outbox in two ways. The lane's writer takes everything that is queued, and may block. But
// waking it costs more than a small write, and it may be scheduled late, because a goroutine in fsync holds on to its
// CPU. So while the writer is idle, flush writes small batches itself, without blocking.

// Queue is Send, but p may stay in the queue until Flush. Behind a backlog of entries, its control.Copy is sent ahead.
func (t *Transport) Queue(to raft.NodeID, p wire.Packet) {
	peer, result := t.send(to, p, (*outbox).queue)
	if result == backlogged {
		peer.expedite(p)
	}
}

// RoundTrip returns the shortest recent round trip to a connected peer.
func (t *Transport) RoundTrip(to raft.NodeID) (took time.Duration, known bool) {
	peer := (*t.peers.Load())[to]
	if peer == nil {
		return 0, false
	}
	took = time.Duration(peer.lanes[wire.Main].roundTrip.Load())
	return took, took > 0
}

// IsBacklogged reports whether large packets to the peer are still in transit.
func (t *Transport) IsBacklogged(to raft.NodeID) bool {
	peer := (*t.peers.Load())[to]
	if peer == nil {
		return false
	}
	o := &peer.lanes[wire.Main].out
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.path.isBacklogged()
}

// Flush sends what is queued for the peer, and never blocks. With mayWait, that may wait corkTime for the next packets.
func (t *Transport) Flush(to raft.NodeID, mayWait bool) {
	if peer := (*t.peers.Load())[to]; peer != nil {
		peer.lanes[wire.Main].out.flush(mayWait)
	}
}

// directBytesMax bounds a batch that flush writes itself. A larger one goes to the lane's writer, so that the checksum,
// the encryption and the copy run in parallel with the caller.
const directBytesMax = 128 << 10

// nonblockingWriter is a socket that can be written without blocking.
type nonblockingWriter interface {
	// setNoWait sets whether Write buffers the bytes that the socket cannot accept in a backlog, instead of blocking.
	// It reports whether Write is now guaranteed not to block.
	setNoWait(bool) bool
	// hasBacklog reports whether bytes wait for the next blocking Write.
	hasBacklog() bool
}

// direct is the connection state that flush uses for direct writes. The outbox's mutex guards it.
type direct struct {
	conn   net.Conn
	socket nonblockingWriter // the socket underlying conn; nil if there is none
	idle   bool              // the writer waits in take, and socket does not block
}

// attach lets flush write to conn while the lane's writer is idle.
func (o *outbox) attach(conn net.Conn) {
	underlying := withoutKeys(conn)
	if c, ok := underlying.(*secureConn); ok {
		underlying = c.NetConn()
	}
	socket, _ := underlying.(nonblockingWriter)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.direct = direct{conn: conn, socket: socket}
}

func (d *direct) setIdle(idle bool) {
	d.idle = d.socket != nil && d.socket.setNoWait(idle)
}

func (d *direct) hasBacklog() bool { return d.socket != nil && d.socket.hasBacklog() }

// flush sends the queued packets. If mayWait is set, it can defer them to the next flush, for up to corkTime.
func (o *outbox) flush(mayWait bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.buf) == 0 {
		return
	}
	if !o.canWriteDirect() {
		o.cond.Signal()
		return
	}
	if mayWait {
		held := o.cork.hold(o)
		if held {
			return
		}
	}
	o.writeDirect()
}

// canWriteDirect reports whether the caller may write the queued packets in place of the lane's writer.
func (o *outbox) canWriteDirect() bool {
	if o.ping || o.broken != nil { // only the writer sends requested pings, and ends a broken connection
		return false
	}
	return o.direct.idle && len(o.buf) <= directBytesMax
}

// writeDirect writes the queued packets in the place of the lane's writer. The write does not block, so the mutex stays
// held. What the socket does not take at once becomes its backlog, which the writer sends.
func (o *outbox) writeDirect() {
	// Complete the frames: their length, a stamp and a ping if those are due, and the checksums.
	o.cork.release()
	o.closeFrame()
	o.buf = o.path.endWrite(o.stamper.appendTo(o.buf), false)
	seal(o.buf)
	for _, sending := range o.waiting {
		sending()
	}
	if _, err := o.direct.conn.Write(o.buf); err != nil {
		o.broken = unwrapOpError(err)
		o.cond.Signal()
		return
	}
	o.countWrite(len(o.buf), o.packets)
	o.buf, o.spare = o.reusable(o.buf), o.reusable(o.spare)
	o.frame, o.packets, o.pings, o.waiting = 0, 0, 0, o.waiting[:0]
	if o.direct.hasBacklog() {
		o.ping = true // gives the writer something to write, and keeps flush from growing the backlog
		o.cond.Signal()
	}
}

// uncork is called by the cork's timer.
func (o *outbox) uncork() {
	o.mu.Lock()
	defer o.mu.Unlock()
	held := o.cork.expire()
	if held {
		o.cond.Signal()
	}
}

// corkTime is how long non-urgent packets are held back. A sequential client sends its next write within that time.
const corkTime = time.Millisecond

// corkSkipsMax bounds a cork's backoff: after this many flushes it tries again.
const corkSkipsMax = 255

// cork holds packets back so that they share a write, and their receiver's wake-up, with the next ones. It backs off
// exponentially while none follow in time. Otherwise the followers of an idle cluster would apply each entry late.
type cork struct {
	timer   *time.Timer
	holding bool
	backoff int // flushes that skip corking after the timer has expired
	skips   int // skips remaining in the current backoff
}

// hold reports whether to hold back the queued packets. If so, o is uncorked within corkTime unless release is called.
func (c *cork) hold(o *outbox) bool {
	switch {
	case c.holding:
	case c.skips > 0:
		c.skips--
		return false
	case c.timer == nil:
		c.timer = time.AfterFunc(corkTime, o.uncork)
	default:
		c.timer.Reset(corkTime)
	}
	c.holding = true
	return true
}

// release records that the queued packets are being written.
func (c *cork) release() {
	if c.holding {
		c.timer.Stop()
		c.holding, c.backoff = false, c.backoff/2
	}
}

// expire records that corkTime has passed, and reports whether packets are still held back.
func (c *cork) expire() bool {
	if !c.holding {
		return false
	}
	c.holding, c.skips, c.backoff = false, c.backoff, min(2*c.backoff+1, corkSkipsMax)
	return true
}
