package grpcmem

import (
	"google.golang.org/grpc/mem"

	"github.com/balsa-raft/balsa/internal/budget"
)

const (
	// PartBytes is the size of the largest part, unless a single field needs more.
	PartBytes      = 256 << 10
	firstPartBytes = 2 << pooledFromBits
)

// Layout computes the memory of Parts without allocating it. Each part doubles the total, until parts have PartBytes.
type Layout struct {
	Bytes int64 // the capacity of all parts
	Used  int64 // the size of all fields
	free  int   // in the last part
}

// Growth returns the size of the new part that a field of n bytes needs, or 0 if it fits into the last one.
func (l Layout) Growth(n int) int64 {
	if n <= l.free {
		return 0
	}
	return responseBytes(max(n, firstPartBytes, int(min(l.Bytes, PartBytes))))
}

// With returns the layout after a field of n bytes.
func (l Layout) With(n int) Layout {
	if growth := l.Growth(n); growth > 0 {
		l.Bytes += growth
		l.free = int(growth)
	}
	l.free -= n
	l.Used += int64(n)
	return l
}

// Parts holds the fields of a response that its handler encodes itself, in pooled buffers. It is their only owner until
// Call.Adopt moves them out and leaves it empty. So its creator can always defer Free. It must not be copied.
type Parts struct {
	layout  Layout
	buffers []*[]byte
}

// Layout returns the layout of the fields so far.
func (p *Parts) Layout() Layout { return p.layout }

// Len returns the size of the fields.
func (p *Parts) Len() (n int) {
	for _, b := range p.buffers {
		n += len(*b)
	}
	return n
}

// Grow returns a buffer to which the caller appends at most n bytes. It charges a new part to the call's account,
// without waiting.
func (p *Parts) Grow(account *budget.Account, n int) (*[]byte, error) {
	if growth := p.layout.Growth(n); growth > 0 {
		if err := account.Take(growth); err != nil {
			return nil, err
		}
		p.buffers = append(p.buffers, newPart(int(growth)))
	}
	p.layout = p.layout.With(n)
	return p.buffers[len(p.buffers)-1], nil
}

func newPart(size int) *[]byte {
	if !isPooled(size) {
		return new(make([]byte, 0, size))
	}
	b := responseBuffers.Get(size)
	*b = (*b)[:0]
	return b
}

// Free recycles the buffers that p still owns. Their charge ends with the call.
func (p *Parts) Free() { p.moveTo(nil).Free() }

func (p *Parts) moveTo(data mem.BufferSlice) mem.BufferSlice {
	for _, b := range p.buffers {
		if isPooled(cap(*b)) {
			data = append(data, mem.NewBuffer(b, &responseBuffers))
		} else {
			data = append(data, mem.SliceBuffer(*b))
		}
	}
	*p = Parts{}
	return data
}
