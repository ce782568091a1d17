package grpcmem

import (
	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

const (
	// RequestCopies is the number of copies that a write has in memory: as frames, as a request, as a command, in the
	// WAL's buffer, in flight to the other members, and in the store's batch.
	RequestCopies = 8
	// smallRequestBytes is the size up to which a request passes its client's larger ones in the backlog.
	smallRequestBytes = 32 << 10
	// frameOverheadBytes and requestOverheadBytes are the queue overhead per element.
	frameOverheadBytes, requestOverheadBytes = 96, 64
	// DEFLATE expands by a factor of inflation at most, and its reader takes inflaterBytes.
	inflation, inflaterBytes = 1032, 96 << 10
)

// inbox holds a call's requests. It is guarded by conn.mu.
type inbox struct {
	in           splitter
	requests     []request // those whose prefix has arrived and that Receive has not returned, oldest first
	firstRequest [1]request
	current      int64         // bytes held by the request that Receive returned last
	kept         int64         // the part of current that stays charged when the handler asks for the next request
	single       bool          // the method takes one request
	started      bool          // a request has started
	halfClosed   bool          // the client has sent everything
	receiving    bool          // grpc-go is reading the oldest request
	isHeldBack   bool          // the call waits for this server, so its client cannot send and has not stalled
	rejected     error         // a frame was discarded, so no later request can be read
	wake         chan struct{} // Receive waits here
	stopWaiting  func()        // ends the wait of a large write; may be nil

	// Owned by the goroutine in Receive.
	into       proto.Message
	notDecoded error
	write
}

// request is a message that is charged with the larger of frames and claim.
type request struct {
	frames     int64        // bytes that grpc-go holds for it
	claim      int64        // bytes that Receive has reserved for it; zero until it is admitted
	queued     int64        // its part of the backlog
	queuedBy   *fair.Ledger // who is charged for queued
	length     uint32
	compressed bool
}

func (r *request) held() int64 { return max(r.frames, r.claim) }

// isLarge reports whether the request may need much more memory than its call's fixed cost.
func (r *request) isLarge() bool { return r.length >= budget.QueuedFrom || r.compressed }

// onData charges a DATA frame to the last request in it, which is the last to need its buffer. It reports whether the
// frame fits. The caller holds conn.mu.
func (c *Call) onData(f frame, data []byte) bool {
	if c.rejected != nil {
		return false
	}
	c.conn.receiver = c
	c.halfClosed = c.halfClosed || f.flags&flagEndStream != 0
	if len(data) == 0 {
		return true
	}
	c.moved += len(data)
	if c.receiving && c.single && c.requests[0].isLarge() {
		c.conn.uploaded.Add(int64(len(data)))
	}
	bytes := bufferBytes(f.length) + frameOverheadBytes
	for prefix := false; len(data) > 0; {
		if c.in.have == 0 {
			if c.single && c.started {
				data[0] = invalidFormat // or RecvMsg, which looks for the end of the stream, would inflate it uncharged
			}
			c.started = true
		}
		if data, prefix, _ = c.in.next(data); prefix {
			c.requests = append(c.requests, request{length: c.in.length(), compressed: c.in.compressed()})
			bytes += requestOverheadBytes
		}
	}
	if c.rejected = c.buffer(bytes); c.rejected != nil {
		c.halfClosed = false
		if c.stopWaiting != nil {
			c.stopWaiting()
		}
		return c.receiving // the frame may have the end of a request that was admitted, and RecvMsg waits for that
	}
	return true
}

func (c *Call) buffer(bytes int64) error {
	if len(c.requests) == 0 {
		return nil // at most four bytes of a prefix, which the fixed cost covers
	}
	r := &c.requests[len(c.requests)-1]
	if r.claim == 0 && r.isLarge() && !(c.conn.isGateway && c.single) {
		if err := c.enqueue(r, bytes); err != nil {
			return err
		}
	}
	if err := c.chargeRequest(max(r.frames+bytes, r.claim) - r.held()); err != nil {
		return err
	}
	r.frames += bytes
	return nil
}

// enqueue counts a frame in the backlog, along with a short call's fixed cost.
func (c *Call) enqueue(r *request, bytes int64) error {
	if r.queuedBy == nil {
		r.queuedBy = c.account.Client()
	}
	total := r.frames + bytes
	if c.class == Short {
		// A whole narrow window counts at once, or a full backlog would also reject the calls that it has accepted.
		const overhead = 2*frameOverheadBytes + requestOverheadBytes
		total = shortCallBytes + max(total, min(int64(r.length), narrowWindowBytes)+overhead)
	}
	more := total - r.queued
	if more <= 0 {
		return nil
	}
	if err := c.conn.meter.Budget.EnterBacklog(r.queuedBy, more, r.length <= smallRequestBytes); err != nil {
		return err
	}
	r.queued += more
	c.conn.window.queued += more
	return nil
}

// chargeRequest is charge, but a stream's requests keep the allowance while its responses are unsent. Otherwise a small
// request would end a busy stream, with all its watchers or leases.
func (c *Call) chargeRequest(bytes int64) error {
	err := c.charge(bytes)
	if err == nil || c.single || len(c.responses) == 0 {
		return err
	}
	held := c.current + bytes
	for i := range c.requests {
		held += c.requests[i].held()
	}
	if held > allowanceBytes {
		return err
	}
	c.force(bytes)
	return nil
}

// bufferBytes returns the capacity of the buffer that grpc-go's pool uses for n bytes.
func bufferBytes(n int) int64 {
	switch {
	case n <= 1<<10 || n > pooledBytesMax:
		return int64(n)
	case n <= 4<<10:
		return 4 << 10
	case n <= 16<<10:
		return 16 << 10
	}
	return pooledBytesMax
}

// pooledBytesMax is the largest request that gets a buffer from grpc-go's pool. The pool's next size is 1 MiB.
const pooledBytesMax = 32 << 10

func (c *Call) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// dropRequests is called when the stream has ended. What the requests hold is released with the account.
func (c *Call) dropRequests() {
	for i := range c.requests {
		c.unqueue(&c.requests[i])
	}
}

func (c *Call) unqueue(r *request) {
	if r.queued > 0 {
		c.conn.meter.Budget.LeaveBacklog(r.queuedBy, r.queued)
		c.conn.window.queued -= r.queued
		r.queued = 0
	}
}

// Receive is stream.RecvMsg once the request fits. If it does not, the error is a *budget.Error, and no status has been
// sent. The request stays charged until the next Receive returns, or until Leave.
func (c *Call) Receive(stream grpc.ServerStream, into proto.Message) error {
	if err := c.admit(); err != nil {
		return err
	}
	c.into, c.notDecoded = into, nil
	err := stream.RecvMsg(c)
	c.into = nil
	c.ticket.EndUpload()
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.charge(-c.current)
	c.current = 0
	if c.receiving {
		c.current, c.receiving = c.requests[0].held(), false
		if c.requests = c.requests[1:]; len(c.requests) == 0 {
			c.requests = c.firstRequest[:0]
		}
	}
	if err != nil {
		return err
	}
	return c.notDecoded
}

// admit waits until the next request has started and fits, or until RecvMsg has an error to report.
func (c *Call) admit() error {
	c.conn.mu.Lock()
	if c.current > c.kept {
		c.charge(c.kept - c.current)
		c.current = c.kept
	}
	for len(c.requests) == 0 && !c.halfClosed && c.rejected == nil {
		if c.wake == nil {
			c.wake = make(chan struct{}, 1)
		}
		c.conn.mu.Unlock()
		select {
		case <-c.wake:
		case <-c.Done():
			return status.FromContextError(c.Err()).Err()
		}
		c.conn.mu.Lock()
	}
	if c.isLargeWrite() {
		defer c.conn.mu.Unlock()
		return c.admitWrite()
	}
	err := c.claimOldest()
	waits := err != c.rejected && budget.Temporary(err)
	c.conn.mu.Unlock()
	if !waits {
		return err
	}
	return c.await(c.claimOldest)
}

// await retries a charge that needs conn.mu.
func (c *Call) await(charge func() error) error {
	return budget.Await(c, func() error {
		c.conn.mu.Lock()
		defer c.conn.mu.Unlock()
		return charge()
	})
}

// claimOldest reserves all copies of a request at once. If calls reserved them one by one, they could deadlock, each
// waiting for memory that the others hold.
func (c *Call) claimOldest() error {
	if c.rejected != nil || len(c.requests) == 0 {
		return c.rejected
	}
	r := &c.requests[0]
	if err := c.claim(c.claimOf(r)); err != nil {
		return err
	}
	c.unqueue(r)
	c.receiving, c.waited = true, false
	return nil
}

func (c *Call) claimOf(r *request) int64 {
	length, limit := int64(r.length), int64(c.conn.meter.MessageBytesMax)
	switch {
	case length > limit:
		return 0 // grpc-go rejects it unread
	case r.compressed:
		return max(RequestCopies*length, 2*min(limit, inflation*length)+inflaterBytes)
	}
	return RequestCopies * length
}

func (c *Call) claim(bytes int64) error {
	r := &c.requests[0]
	more := max(r.frames, bytes) - r.held()
	if err := c.chargeRequest(more); err != nil {
		if !c.isWrite() || !budget.Temporary(err) || !c.conn.meter.Budget.FitsBesideBacklog(more) {
			return err
		}
		c.force(more)
	}
	r.claim = bytes
	return nil
}

// decode is the codec's part of Receive. It returns no error for a request that does not fit: grpc-go would send its
// own status.
func (c *Call) decode(data mem.BufferSlice) error {
	size := data.Len()
	c.conn.meter.Received(size)
	c.account.Client().Bytes.Add(int64(size))
	var b []byte
	if size > pooledBytesMax {
		b = data.Materialize()
	} else {
		whole := data.MaterializeToBuffer(mem.DefaultBufferPool())
		defer whole.Free()
		b = whole.ReadOnlyData()
	}
	structs := DecodedBytes(c.into, b)
	claim := RequestCopies*int64(size) + structs
	c.notDecoded = c.awaitDecoding(func() error {
		if !c.receiving {
			return budget.ErrClosed
		}
		c.kept = int64(size) + structs
		return c.claim(claim)
	})
	c.ticket.Shrink(claim) // that of a compressed request was for the largest size that it could have
	if c.notDecoded != nil {
		return nil
	}
	return proto.Unmarshal(b, c.into)
}
