package grpcmem

import (
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/balsa-raft/balsa/internal/budget"
)

const (
	// responseOverheadBytes is what grpc-go queues with each response.
	responseOverheadBytes = 256
	// deflaterBytes is the memory needed to compress a response.
	deflaterBytes = 1 << 20
	// countedFrom is the minimum size of a response that counts as allocated, and in the counter of CountUnsent.
	countedFrom = 4 << 10
)

// outbox holds a call's unwritten responses. It is guarded by conn.mu.
type outbox struct {
	out           splitter
	responses     []response // the oldest first
	firstResponse [1]response
	unsent        *atomic.Int64 // see CountUnsent; may be nil
}

type response struct {
	bytes   int64 // still charged
	counted bool
}

// Encoded is a response for Send. It owns its buffers until the codec moves them to grpc-go, which frees them.
type Encoded struct {
	size  int
	data  mem.BufferSlice
	first [1]mem.Buffer
}

// Len returns the size of the response. e may be nil.
func (e *Encoded) Len() int {
	if e == nil {
		return 0
	}
	return e.size
}

// Fields are additional fields of a response, which its handler encodes itself.
type Fields interface {
	Size() int
	Append(b []byte) []byte
}

// Encode charges a response and encodes it, followed by more unless that is nil. It waits up to budget.Wait, and fails
// with a *budget.Error.
func (c *Call) Encode(m proto.Message, more Fields) (*Encoded, error) {
	size := proto.Size(m)
	if more != nil {
		size += more.Size()
	}
	if err := c.await(func() error { return c.queue(responseBytes(size)) }); err != nil {
		return nil, err
	}
	var pooled *[]byte
	var b []byte
	if isPooled(size) {
		pooled = responseBuffers.Get(size)
		b = (*pooled)[:0]
	} else {
		b = make([]byte, 0, size)
	}
	b, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(b, m)
	if err != nil {
		return nil, err
	}
	if more != nil {
		b = more.Append(b)
	}
	e := &Encoded{size: len(b)}
	if e.data = e.first[:]; pooled == nil {
		e.data[0] = mem.SliceBuffer(b)
	} else {
		*pooled = b // with a wrong size, the client would get bytes of another response
		e.data[0] = mem.NewBuffer(pooled, &responseBuffers)
	}
	return e, nil
}

// EncodedBytes returns what Encode charges for a response of this size.
func EncodedBytes(size int64) int64 { return responseBytes(int(size)) + responseOverheadBytes }

// Adopt is Encode for a response that consists of head, parts and tail. Unless it fails, it moves the buffers out of
// parts, and the call releases their charge once they are written.
func (c *Call) Adopt(head []byte, parts *Parts, tail []byte) (*Encoded, error) {
	c.conn.mu.Lock()
	defer c.conn.mu.Unlock()
	if !c.open {
		return nil, budget.ErrClosed
	}
	bytes := parts.layout.Bytes
	// Only the part within the allowance is released. Charging all again first would double a large response for a
	// moment, and other calls would be rejected.
	c.account.Give(bytes - (beyondAllowance(c.total+bytes) - beyondAllowance(c.total)))
	c.total += bytes
	c.push(bytes)
	data := append(make(mem.BufferSlice, 0, len(parts.buffers)+2), mem.SliceBuffer(head))
	data = append(parts.moveTo(data), mem.SliceBuffer(tail))
	return &Encoded{size: data.Len(), data: data}, nil
}

// Send sends a response. If it has to be compressed, Send waits for the memory of the compressor.
func (c *Call) Send(stream grpc.ServerStream, e *Encoded) error {
	if c.compresses {
		bytes := deflaterBytes + int64(e.size)
		if c.account.Await(c, bytes) == nil {
			defer c.account.Give(bytes)
		} else {
			// This fails once a response has been sent. Then all responses have to be compressed, memory or not.
			grpc.SetSendCompressor(stream.Context(), "identity")
		}
	}
	c.conn.meter.Sent(e.size)
	c.account.Client().Bytes.Add(int64(e.size))
	return stream.SendMsg(e)
}

// The caller of each method below holds conn.mu.

func (c *Call) queue(bytes int64) error {
	if !c.open {
		return budget.ErrClosed
	}
	bytes += responseOverheadBytes
	if bytes <= allowanceBytes && len(c.responses) == 0 {
		c.force(bytes) // or a large write could succeed and then have no memory for its response
	} else if err := c.charge(bytes); err != nil {
		return err
	}
	c.push(bytes)
	return nil
}

func (c *Call) push(bytes int64) {
	if len(c.responses) == 0 {
		c.responses, c.waited = c.firstResponse[:0], false
	}
	c.responses = append(c.responses, response{bytes, bytes >= countedFrom})
	c.count(&c.responses[len(c.responses)-1], bytes)
}

func (c *Call) count(r *response, bytes int64) {
	if !r.counted {
		return
	}
	c.conn.meter.Budget.MarkAllocated(bytes)
	if c.unsent != nil {
		c.unsent.Add(bytes)
	}
}

// written releases each response when its last byte is written: its whole buffer is held until then.
func (c *Call) written(data []byte) {
	c.moved += len(data)
	for end := false; len(data) > 0; {
		if data, _, end = c.out.next(data); end && len(c.responses) > 0 {
			c.releaseOldest()
		}
	}
}

func (c *Call) releaseOldest() {
	r := &c.responses[0]
	c.count(r, -r.bytes)
	c.charge(-r.bytes)
	c.responses = c.responses[1:]
}

func (c *Call) dropResponses() {
	for len(c.responses) > 0 {
		c.releaseOldest()
	}
}
