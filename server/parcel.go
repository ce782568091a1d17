package server

import (
	"runtime"
	"sync/atomic"

	"google.golang.org/grpc/mem"
)

// parcel counts bytes that gRPC has been given in the budget until it has sent them, or dropped them. gRPC takes it for
// the pool that the bytes came from, and calls Put.
type parcel struct {
	back func() // what else happens to the bytes then
	debt *debt
}

// debt is a part of the budget that is given back once, whoever asks for it first.
type debt struct {
	budget *budget
	client *client // for whom the bytes are; nil: nobody counts that
	bytes  atomic.Int64
}

func (d *debt) settle() {
	bytes := d.bytes.Swap(0)
	d.budget.drop(bytes)
	if d.client != nil {
		d.client.held[ofAnswers].Add(-bytes)
	}
}

// lend makes a buffer of bytes for which the caller has taken a part of the budget.
func (b *budget) lend(data []byte, held int64, back func()) mem.Buffer {
	return b.lendTo(nil, data, held, back)
}

// lendTo is lend for a client, whose part the caller has taken, too.
func (b *budget) lendTo(c *client, data []byte, held int64, back func()) mem.Buffer {
	d := &debt{budget: b, client: c}
	d.bytes.Store(held)
	b.MarkAllocated(held)
	p := &parcel{back, d}
	// gRPC forgets the buffers of a connection that has failed, without Put. The budget would shrink each time.
	runtime.AddCleanup(p, (*debt).settle, d)
	return mem.NewBuffer(&data, p)
}

// Put implements mem.BufferPool.
func (p *parcel) Put(*[]byte) {
	p.debt.settle()
	if p.back != nil {
		p.back()
	}
}

// Get implements mem.BufferPool. Nobody calls it, because a parcel is one buffer.
func (p *parcel) Get(n int) *[]byte {
	b := make([]byte, n)
	return &b
}
