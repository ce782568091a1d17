package grpcmem

import (
	"context"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/tap"

	"github.com/balsa-raft/balsa/internal/budget"
	"github.com/balsa-raft/balsa/internal/budget/fair"
)

// Class selects the budget for a call's fixed cost: its goroutines, and grpc-go's state for the stream.
type Class uint8

const (
	// Short calls finish within the request timeout. They are charged to Meter.Budget.
	Short Class = iota
	// Long calls are charged to Meter.Streams.
	Long
	// Vital calls may also use the reserve of Meter.Streams.
	Vital
)

const (
	shortCallBytes = 16 << 10
	longCallBytes  = 28 << 10
	// allowanceBytes of headers and messages are part of the fixed cost. So most calls touch the budget only twice.
	allowanceBytes = 6 << 10
	// headerFieldBytes is what a header takes in grpc-go's metadata besides its text.
	headerFieldBytes = 64
	// quotedCopies is the size that one byte can reach in an error after quoting and percent-encoding, including the
	// original.
	quotedCopies = 8
)

// Call is one call's memory account and context.
type Call struct {
	context.Context
	conn   *Conn
	id     uint32 // of the stream
	method string
	class  Class
	// compresses is whether grpc-go compresses the responses, as it does if the client compresses its requests.
	compresses bool
	account    budget.Account
	takeover

	// Guarded by conn.mu.
	stream  budget.Stream // the fixed cost; without it, the account has shortCallBytes
	total   int64         // bytes of headers, requests and responses
	open    bool          // the stream has not ended on the wire
	serving bool          // the handler runs
	waited  bool          // it has been waiting for its client since before the last checkWaiting
	moved   int           // message bytes in both directions since the last checkWaiting
	inbox
	outbox
}

type callKey struct{}

// Begin admits the call whose headers grpc-go has just read. It is called from the tap handle, which returns the call
// as the context. client may be nil. The error is a *budget.Error.
func (c *Conn) Begin(ctx context.Context, info *tap.Info, class Class, client *fair.Ledger) (*Call, error) {
	call := &Call{Context: ctx, conn: c, id: c.opening.stream, method: info.FullMethodName, class: class, open: true}
	call.requests, call.responses = call.firstRequest[:0], call.firstResponse[:0]
	call.halfClosed = c.opening.flags&flagEndStream != 0
	call.single = !c.meter.ClientStreams[info.FullMethodName]
	call.account.Open(c.meter.Budget, client)
	if err := call.takeFixed(); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	err := call.charge(headerBytes(info, c.opening.length))
	if err == nil && c.closed {
		err = budget.ErrClosed
	}
	if err != nil {
		call.close()
		return nil, err
	}
	c.register()
	c.last.decide()
	c.calls[c.opening.stream] = call
	return call, nil
}

// headerBytes counts each string twice: handlers copy metadata, and errors quote the method.
//
// The rest of the header block is reserved headers, which info omits. grpc-go's errors quote them too.
func headerBytes(info *tap.Info, block int) int64 {
	n, rest := 2*len(info.FullMethodName), block
	for name, values := range info.Header {
		for _, v := range values {
			n += 2*(len(name)+len(v)) + headerFieldBytes
			rest -= len(name) + len(v)
		}
	}
	return int64(n + quotedCopies*max(0, rest))
}

// takeFixed charges a long call as a short one if Meter.Streams is full. Assign then waits, which Begin must not.
func (c *Call) takeFixed() error {
	if c.class != Short && c.takeStream() == nil {
		return nil
	}
	return c.account.Take(shortCallBytes)
}

func (c *Call) takeStream() (err error) {
	c.stream, err = c.conn.meter.Streams.Take(c.account.Client(), longCallBytes, c.class == Vital)
	return err
}

// Assign is called by the handler once the client is authenticated. From then on the call is charged to that client,
// unless it is nil. A long call waits up to budget.Wait for its fixed cost, and fails with a *budget.Error.
func (c *Call) Assign(client *fair.Ledger) error {
	isOtherClient := client != nil && client != c.account.Client()
	if isOtherClient {
		c.account.MoveTo(client)
	}
	if c.class == Short {
		return nil
	}
	if isOtherClient {
		c.returnStream()
	}
	return c.await(func() error {
		if c.stream.IsHeld() {
			return nil
		}
		err := c.takeStream()
		if err == nil {
			c.account.Give(shortCallBytes)
		}
		return err
	})
}

func (c *Call) returnStream() {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if c.stream.IsHeld() {
		c.stream.Release()
		c.account.Force(shortCallBytes)
	}
}

// Of returns the Call that a context derives from.
func Of(ctx context.Context) *Call {
	c, _ := ctx.Value(callKey{}).(*Call)
	return c
}

// Value implements context.Context. It has the call's account for budget.Of.
func (c *Call) Value(key any) any {
	switch key.(type) {
	case budget.Key:
		return &c.account
	case callKey:
		return c
	}
	return c.Context.Value(key)
}

// Enter is called when the handler starts. If it reports false, the stream has ended already. Otherwise the handler
// must call Leave.
func (c *Call) Enter(stream grpc.ServerStream) bool {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.serving, c.compresses = c.open, compresses(stream)
	return c.serving
}

// Leave releases all that the handler has charged to the account. Responses stay charged until they are written.
func (c *Call) Leave() {
	defer c.ticket.Release() // last, so that the next write finds the memory free
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if c.serving = false; !c.open {
		c.close()
		return
	}
	c.total -= c.current
	c.current = 0
	kept := beyondAllowance(c.total)
	if !c.stream.IsHeld() {
		kept += shortCallBytes
	}
	c.account.Keep(kept)
}

// CountUnsent makes the call count the bytes of its large responses in counter until they are written. Call it before
// the first response.
func (c *Call) CountUnsent(counter *atomic.Int64) {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	c.unsent = counter
}

// The caller of each method below holds conn.mu.

// charge changes total by bytes, or fails and changes nothing. A release never fails.
func (c *Call) charge(bytes int64) error {
	switch more := beyondAllowance(c.total+bytes) - beyondAllowance(c.total); {
	case more > 0:
		if err := c.account.Take(more); err != nil {
			return err
		}
	case more < 0:
		c.account.Give(-more)
	}
	c.total += bytes
	return nil
}

// force is charge for bytes that may exceed the budget.
func (c *Call) force(bytes int64) {
	if more := beyondAllowance(c.total+bytes) - beyondAllowance(c.total); more > 0 {
		c.account.Force(more)
	}
	c.total += bytes
}

func beyondAllowance(total int64) int64 { return max(0, total-allowanceBytes) }

func (c *Call) endStream() {
	c.open = false
	c.dropRequests()
	c.dropResponses()
	if !c.serving {
		c.close()
	}
}

func (c *Call) close() {
	c.account.Close()
	c.stream.Release()
}

// checkWaiting returns the bytes that the call holds and has transferred, if it has waited for its client since the
// previous check.
func (c *Call) checkWaiting() (held, moved int64) {
	isSending := c.receiving || c.class == Short && !c.halfClosed
	waits := isSending && !c.isHeldBack || len(c.responses) > 0
	if waits && c.waited {
		held, moved = c.account.Used(), int64(c.moved)
	}
	c.waited, c.moved = waits, 0
	return held, moved
}

// compressingStream is grpc-go's server stream. Its type is internal to grpc-go, so the compiler cannot check this.
type compressingStream interface{ SendCompress() string }

func compresses(stream grpc.ServerStream) bool {
	s, ok := grpc.ServerTransportStreamFromContext(stream.Context()).(compressingStream)
	return ok && s.SendCompress() != ""
}
