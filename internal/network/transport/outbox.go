package transport

import (
	"encoding/binary"
	"sync"

	"github.com/balsa-raft/balsa/internal/protocol/wire"
)

// outbox is the send queue for one peer. It holds packets, encoded as frames, until flush or the lane's writer takes
// them all at once.
type outbox struct {
	mu   sync.Mutex
	cond sync.Cond // signalled when the lane's goroutine has something to do

	// Configuration.
	bytesMax int
	lazy     bool // connect only while there is something to send
	closed   bool // rejects packets: the peer advertised no address, or was removed
	draining bool // disconnect once the queue is written; implies closed

	// The queue. Invariant: buf holds complete frames without checksums. The last one starts at frame and may still
	// grow; closeFrame fills in its length.
	buf     []byte
	frame   int
	packets int

	// The batch that the writer is writing.
	writingBytes   int
	writingPackets int

	spare       []byte // buffer of the writer's previous batch, for reuse
	smallWrites int    // consecutive batches of at most keepIdleBytes

	// See flush.go.
	direct direct
	cork   cork

	stamper stamper
	path    path

	// Used only if Config.Track is set.
	track   func(wire.Packet) func()
	waiting []func() // callbacks for the queued packets
	writing []func() // callbacks for the batch being written; owned by the writer

	ping          bool  // an empty frame is due
	pings         int   // written since the last packet
	broken        error // why the writer's connection has ended
	frameBytesMax int   // the smaller of this member's limit and the peer's

	count outboxCounts
}

// outboxCounts are guarded by the outbox's mutex.
type outboxCounts struct {
	sentPackets, sentBytes, writes           uint64
	droppedFull, droppedLarge, droppedBroken uint64
}

// smallPacketBytes is an upper bound on the size of votes, heartbeats and acknowledgements. The last sixteenth of an
// outbox is reserved for them, so that a backlog of entries cannot block them.
const smallPacketBytes = 4 << 10

// A burst must not pin memory forever. A buffer is reused for the next batch if it has at most keepBytes, and only
// until idleWrites consecutive batches have had at most keepIdleBytes.
const (
	keepBytes     = 4 << 20
	keepIdleBytes = 32 << 10
	idleWrites    = 64
)

func (o *outbox) init(bytesMax, frameBytesMax int) {
	o.bytesMax, o.frameBytesMax = bytesMax, frameBytesMax
	o.cond.L = &o.mu
}

// configure sets the size limit, and whether to connect only on demand.
func (o *outbox) configure(bytesMax int, lazy bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bytesMax, o.lazy = bytesMax, lazy
	o.cond.Signal()
}

// setOpen sets whether the peer has an address to send to. If it has none, queued packets are dropped.
func (o *outbox) setOpen(open bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = !open
	if o.closed {
		o.count.droppedBroken += uint64(o.packets)
		o.buf, o.frame, o.packets, o.waiting = nil, 0, 0, nil
	}
	o.cond.Signal()
}

// finish rejects further packets. Once the queued ones are written, the connection ends with errFlushed.
func (o *outbox) finish() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed, o.draining = true, true
	o.cond.Signal()
}

// putResult says whether a packet was queued, or why it was dropped.
type putResult uint8

const (
	queued     putResult = iota
	backlogged           // queued, but it needs a copy on the control connection
	full
	tooLarge
	noAddress
)

// put encodes p at the end of the queue, unless the outbox is full, and wakes the lane's writer.
func (o *outbox) put(p wire.Packet) putResult {
	defer o.cond.Signal()
	return o.queue(p)
}

// queue is put for a caller that calls flush afterwards.
func (o *outbox) queue(p wire.Packet) putResult {
	size := packetHeadBytes + wire.PacketSizeMax(p)
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed {
		return noAddress
	}
	limit := o.bytesMax
	if size > smallPacketBytes {
		limit -= limit / 16
	}
	held := len(o.buf) + o.writingBytes
	// An empty outbox accepts even a packet that exceeds its limit, or that packet could never be sent.
	if held > 0 && held+size > limit {
		o.count.droppedFull++
		return full
	}
	before, frame := len(o.buf), o.frame
	if before == 0 || before-frame+size > min(frameBytesTarget, o.frameBytesMax) {
		o.closeFrame()
		o.frame = before
		o.buf = append(o.buf, make([]byte, frameHeadBytes)...)
	}
	head := len(o.buf)
	o.buf = append(o.buf, 0, 0, 0, 0)
	o.buf = wire.AppendPacket(o.buf, p)
	n := len(o.buf) - head
	if n > o.frameBytesMax {
		o.buf, o.frame = o.buf[:before], frame
		o.count.droppedLarge++
		return tooLarge
	}
	binary.LittleEndian.PutUint32(o.buf[head:], uint32(n-packetHeadBytes))
	o.packets++
	if o.track != nil {
		sending := o.track(p)
		if sending != nil {
			o.waiting = append(o.waiting, sending)
		}
	}
	if len(o.buf) > directBytesMax {
		o.cond.Signal()
	}
	o.path.queued(p, n)
	if o.path.needsControl() && !o.path.copied.covers(p) {
		o.path.copied.record(p)
		return backlogged
	}
	return queued
}

func (o *outbox) closeFrame() {
	if len(o.buf) > 0 {
		binary.LittleEndian.PutUint32(o.buf[o.frame:], uint32(len(o.buf)-o.frame-frameHeadBytes))
	}
}

// hasOutput reports whether there are packets or a ping to write.
func (o *outbox) hasOutput() bool { return len(o.buf) > 0 || o.ping }

// needsConnection is false for an on-demand lane with no packets queued.
func (o *outbox) needsConnection() bool { return !o.lazy || len(o.buf) > 0 }

// isClosing reports whether the connection ends, now or after the queued packets. The writer must not wait for more.
func (o *outbox) isClosing() bool { return o.draining || o.broken != nil }

// isDrained reports whether a draining outbox has no packets left.
func (o *outbox) isDrained() bool { return o.draining && len(o.buf) == 0 }

// take waits for something to write and returns all of it, as frames without checksums. The caller passes back its
// previous batch, which then counts as written. It returns false if the connection is broken.
func (o *outbox) take(written []byte) (batch []byte, ok bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(written) > 0 {
		o.countWrite(len(written), o.writingPackets)
	}
	o.writingBytes, o.writingPackets, o.spare = 0, 0, written
	o.direct.setIdle(true)
	for !o.hasOutput() && !o.isClosing() {
		o.cond.Wait()
	}
	o.direct.setIdle(false)
	o.cork.release()
	if o.isDrained() && !o.direct.hasBacklog() && o.broken == nil {
		o.broken = errFlushed
	}
	if o.broken != nil {
		return nil, false
	}
	o.closeFrame()
	batch = o.path.endWrite(o.stamper.appendTo(o.buf), o.ping)
	if o.packets > 0 {
		o.pings = 0
	} else {
		o.pings++
	}
	o.writingBytes, o.writingPackets = len(batch), o.packets
	o.buf, o.spare, o.frame, o.packets, o.ping = o.reusable(o.spare), nil, 0, 0, false
	o.waiting, o.writing = o.writing[:0], o.waiting
	return batch, true
}

func (o *outbox) countWrite(bytes, packets int) {
	o.count.writes++
	o.count.sentBytes += uint64(bytes)
	o.count.sentPackets += uint64(packets)
	o.smallWrites++
	if bytes > keepIdleBytes {
		o.smallWrites = 0
	}
}

// reusable returns b emptied for reuse, or nil if it is too large to keep.
func (o *outbox) reusable(b []byte) []byte {
	underused := cap(b) > 2*keepIdleBytes && o.smallWrites >= idleWrites
	if cap(b) > keepBytes || underused {
		return nil
	}
	return b[:0]
}

// wantPing makes the writer send an empty frame, even if nothing is queued.
func (o *outbox) wantPing() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.ping = true
	o.cond.Signal()
}

// awaitDemand blocks until a connection is needed. It returns false if none will ever be needed again.
func (o *outbox) awaitDemand() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	for !o.needsConnection() && !o.isClosing() {
		o.cond.Wait()
	}
	return o.broken == nil && !o.isDrained()
}

// abortIfIdle ends an on-demand connection with errIdle if at least the given number of pings was written since the
// last packet. Packets queued afterwards wait for the next connection.
func (o *outbox) abortIfIdle(pings int) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.needsConnection() || o.pings < pings || o.broken != nil {
		return false
	}
	o.broken = errIdle
	o.buf = nil // free the buffer while idle
	o.cond.Signal()
	return true
}

// abort makes take fail with err. If it is called more than once, the first error wins.
func (o *outbox) abort(err error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.broken == nil {
		o.broken = err
	}
	o.cond.Signal()
}

// flushed reports whether the connection has ended because the outbox was drained.
func (o *outbox) flushed() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.broken == errFlushed
}

// reset drops the queued packets and the batch that was being written when the connection broke, and returns the cause.
// errIdle is not a failure, and drops nothing.
func (o *outbox) reset() error {
	o.mu.Lock()
	defer o.mu.Unlock()
	err := o.broken
	o.ping, o.pings, o.broken, o.direct, o.spare = false, 0, nil, direct{}, nil
	o.path.reset()
	if err == errIdle {
		return err
	}
	o.count.droppedBroken += uint64(o.packets + o.writingPackets)
	o.buf, o.frame, o.packets, o.waiting = o.reusable(o.buf), 0, 0, nil
	o.writingBytes, o.writingPackets = 0, 0
	return err
}

// limitFrames sets the maximum frame size, so that packets too large for the peer are not queued.
func (o *outbox) limitFrames(bytesMax int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.frameBytesMax = bytesMax
}

// counts returns the counters and the number of bytes queued or being written.
func (o *outbox) counts() (c outboxCounts, held int) {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.count, len(o.buf) + o.writingBytes
}
